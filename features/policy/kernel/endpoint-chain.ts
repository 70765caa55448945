/**
 * The chain of all endpoints that the same policies select: it tries the rules of each policy, then refuses. A chain of
 * policies in audit mode records the packet instead, and accepts it. No chain has policies of both modes.
 *
 * Many policies form a tree by the hashes of their names. Endpoints whose policies differ in a few share the other branches,
 * so the table does not grow by policies times endpoints.
 */
import { hash } from "node:crypto";
import { refusalMark, refuseText } from "../../../overlay/index.ts";
import { auditChains, auditRules } from "./audit-recording.ts";
import { type FilterChain, filterChain, hashedChain, jumpTo } from "./filter-chain.ts";
import { type Direction, type NameSelection, open, type PolicyRefusal } from "./filter-table.ts";
import type { PolicyChain } from "./policy-chain.ts";

export interface EndpointChain extends FilterChain {
  readonly policies: readonly PolicyChain[];
  /** The rules by name of its policies. */
  readonly names: readonly NameSelection[];
  readonly refusal?: PolicyRefusal & { readonly mark: number };
}

/** One per hex digit. */
const branchesMax = 16;
/** Linux allows 16 nested jumps. */
const treeDepthMax = 4;
const nameMax = 120;
const prefixes = { enforced: "e", audit: "a" } as const;

export const openChain: EndpointChain = { ...filterChain(open, []), policies: [], names: [] };
export const closedChain: EndpointChain = { ...openChain, name: "closed", rules: [refuseText("unlabelled")] };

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
  const branches = branchesOf(policies, 0);
  const joined = branches.map(({ name }) => name).join("_");
  const name = joined.length < nameMax ? joined : hash("sha256", joined);
  return ended(filterChain(name, branches.map(jumpTo)), policies, direction);
}

function branchesOf(policies: readonly PolicyChain[], depth: number): readonly FilterChain[] {
  const branches =
    policies.length <= branchesMax || depth === treeDepthMax
      ? policies.map(({ chain }) => chain)
      : [...Map.groupBy(policies, ({ keyHash }) => keyHash[depth]).values()].map((alike) =>
          hashedChain("g", branchesOf(alike, depth + 1).map(jumpTo)),
        );
  return branches.sort((a, b) => (a.name < b.name ? -1 : 1));
}

const soleChains = new WeakMap<PolicyChain, EndpointChain>();

/** With a single policy, as is common, the endpoint's chain has the rules itself. That saves a jump and a chain. */
function soleChain(policy: PolicyChain, direction: Direction): EndpointChain {
  return soleChains.getOrInsertComputed(policy, () => ended(policy.chain, [policy], direction));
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

const resolverChains = new WeakMap<EndpointChain, EndpointChain | undefined>();

/**
 * Returns the chain for an endpoint's queries to other resolvers on its node, if a policy of its egress chain limits
 * queries. Such a resolver would answer any name.
 */
export function resolverChain(egress: EndpointChain | undefined): EndpointChain | undefined {
  if (!egress) return undefined;
  return resolverChains.getOrInsertComputed(egress, () => {
    const limiting = egress.policies.filter(({ policy }) => policy.limitsQueries);
    if (limiting.length === 0) return undefined;
    const chain = ended(filterChain("resolver", []), limiting, "egress");
    return { ...chain, name: `${chain.name}_${chain.refusal?.mark}`, policies: [], names: [] };
  });
}

/** Adds the last rules. Their mark depends on names only, so a policy keeps its count when its rules change. */
function ended(chain: FilterChain, policies: readonly PolicyChain[], direction: Direction): EndpointChain {
  const isAudit = policies[0]?.policy.isAudit;
  const keys = policies.map(({ key }) => key).sort();
  const cause = `${direction} ${keys.join()}`;
  const mark = refusalMark(isAudit ? `audit ${cause}` : cause);
  const recording = isAudit ? auditChains(mark).map((name) => filterChain(name, [])) : [];
  const names = policies.flatMap(({ selections }) => selections.filter((each) => each.kind === "names"));
  return {
    ...chain,
    name: `${isAudit ? prefixes.audit : prefixes.enforced}_${chain.name}`,
    rules: [...chain.rules, ...(isAudit ? auditRules(mark) : [refuseText(cause)])],
    needs: [...chain.needs, ...recording],
    policies,
    names: [...new Set(names)],
    refusal: { mark, direction, policies: keys, ...(isAudit && { isAudit }) },
  };
}
