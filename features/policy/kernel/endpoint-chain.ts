/**
 * The chain of all endpoints that the same policies select: it tries the rules of each policy, then refuses. A chain of
 * policies in audit mode records the packet instead, and accepts it. No chain has policies of both modes.
 */
import { hash } from "node:crypto";
import { type Chain, refusalMark, refuseText, regularChain } from "../../../overlay/index.ts";
import { auditChains, auditRules } from "./audit-recording.ts";
import { type Direction, open, type PolicyRefusal } from "./filter-table.ts";
import type { PolicyChain } from "./policy-chain.ts";

export interface EndpointChain {
  readonly name: string;
  /** All chains that the table needs for it. */
  readonly chains: readonly Chain[];
  readonly policies: readonly PolicyChain[];
  readonly refusal?: PolicyRefusal & { readonly mark: number };
}

const nameMax = 120;
const prefixes = { enforced: "e", audit: "a" } as const;

export const openChain: EndpointChain = { name: open, chains: [], policies: [] };
export const closedChain: EndpointChain = {
  name: "closed",
  chains: [regularChain("closed", [refuseText("unlabelled")])],
  policies: [],
};

export function isAuditChain(name: string): boolean {
  return name.startsWith(prefixes.audit);
}

/** Whether the chain can refuse a packet. */
export function isRestricting(name: string): boolean {
  return name !== open && !isAuditChain(name);
}

export function endpointChain(policies: readonly PolicyChain[], direction: Direction): EndpointChain {
  const [only] = policies;
  if (!only) return openChain;
  if (policies.length === 1) return soleChain(only, direction);
  const names = policies.map(({ name }) => name).sort();
  const { prefix, rules, chains, refusal } = ending(policies, direction);
  const joined = `${prefix}_${names.join("_")}`;
  const name = joined.length <= nameMax ? joined : `${prefix}${hash("sha256", joined)}`;
  const jumps = [...names.map((target) => `jump ${target}`), ...rules];
  return {
    name,
    chains: [
      ...chains,
      ...policies.map((policy) => regularChain(policy.name, policy.rules)),
      regularChain(name, jumps),
    ],
    policies,
    refusal,
  };
}

const soleChains = new WeakMap<PolicyChain, EndpointChain>();

/** With a single policy, as is common, the endpoint's chain has the rules itself. That saves a jump and a chain. */
function soleChain(policy: PolicyChain, direction: Direction): EndpointChain {
  const known = soleChains.get(policy);
  if (known) return known;
  const { prefix, rules, chains, refusal } = ending([policy], direction);
  const name = `${prefix}_${policy.name}`;
  const made: EndpointChain = {
    name,
    chains: [...chains, regularChain(name, [...policy.rules, ...rules])],
    refusal,
    policies: [policy],
  };
  soleChains.set(policy, made);
  return made;
}

const jointChains = new WeakMap<
  EndpointChain,
  { readonly other: EndpointChain; readonly joint: EndpointChain }
>();

/** The chain of a pod that policies of both its network and its namespace select. */
export function jointChain(
  asContainer: EndpointChain,
  asPod: EndpointChain,
  direction: Direction,
): EndpointChain {
  const known = jointChains.get(asContainer);
  if (known?.other === asPod) return known.joint;
  const joint = endpointChain([...asContainer.policies, ...asPod.policies], direction);
  jointChains.set(asContainer, { other: asPod, joint });
  return joint;
}

/**
 * Returns the chain for an endpoint's queries to other resolvers on its node, if a policy of its egress chain limits
 * queries. Such a resolver would answer any name.
 */
export function resolverChain(egress: EndpointChain | undefined): EndpointChain | undefined {
  const limiting = egress?.policies.filter(({ limitsQueries }) => limitsQueries) ?? [];
  if (limiting.length === 0) return undefined;
  const { prefix, rules, chains, refusal } = ending(limiting, "egress");
  const name = `${prefix}_resolver_${refusal.mark}`;
  return { name, chains: [...chains, regularChain(name, rules)], policies: [], refusal };
}

/** The last rules of a chain. Their mark depends on names only, so a policy keeps its count when its rules change. */
function ending(selecting: readonly PolicyChain[], direction: Direction) {
  const policies = selecting.map(({ key }) => key).sort();
  const cause = `${direction} ${policies.join()}`;
  if (!selecting[0]?.isAudit) {
    const refusal = { mark: refusalMark(cause), direction, policies };
    return { prefix: prefixes.enforced, rules: [refuseText(cause)], chains: [], refusal };
  }
  const mark = refusalMark(`audit ${cause}`);
  const chains = auditChains(mark).map((name) => regularChain(name));
  const refusal = { mark, direction, policies, isAudit: true } as const;
  return { prefix: prefixes.audit, rules: auditRules(mark), chains, refusal };
}
