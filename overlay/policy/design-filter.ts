/**
 * Computes the desired table of a node from all policies and the endpoints of the node. Only what selects one of these
 * endpoints gets into the table. With a thousand policies over a thousand endpoints this takes some milliseconds after
 * the first time, because compiled policies are kept.
 */
import { hash } from "node:crypto";
import type { Ip } from "../../base/addr/index.ts";
import {
  isOfCluster,
  type Labels,
  matchesLabels,
  type NetworkPolicy,
  SelectorIndex,
  scopeOf,
} from "../../policy/index.ts";
import { refusalMark, refuseText } from "../nft/index.ts";
import type { FilterInput, PolicyEndpoint } from "./filter-input.ts";
import {
  type Direction,
  type DirectionTable,
  type FilterTable,
  open,
  type PolicyRefusal,
  type SegmentTable,
} from "./filter-table.ts";
import { type PolicyChain, type PolicyNetwork, policyChain, type Selection } from "./policy-chain.ts";
import { Selections } from "./selections.ts";

/** By the scope of the policies. */
type Prepared = ReadonlyMap<string, Readonly<Record<Direction, SelectedPolicies>>>;

interface SelectedPolicies {
  readonly all: readonly NetworkPolicy[];
  readonly index: SelectorIndex<NetworkPolicy>;
  /** The labels of an endpoint make a difference. */
  readonly selects: boolean;
  /** By the labels of an endpoint, which are the same object in each pass. */
  readonly chains: WeakMap<Labels, EndpointChain>;
}

/** The table contents for the endpoints that the same policies select. */
interface EndpointChain {
  readonly name: string;
  readonly chains: readonly (readonly [name: string, rules: readonly string[]])[];
  readonly policies: readonly PolicyChain[];
  readonly refusal?: PolicyRefusal & { readonly mark: number };
}

const nameMax = 120;
const noLabels: Labels = {};
const openChain: EndpointChain = { name: open, chains: [], policies: [] };
const closedChain: EndpointChain = {
  name: "closed",
  chains: [["closed", [refuseText("unlabelled")]]],
  policies: [],
};

export class FilterDesigner {
  #policies: readonly NetworkPolicy[] | undefined;
  #prepared: Prepared = new Map();
  #networks = "";
  #chains: Readonly<Record<Direction, WeakMap<NetworkPolicy, PolicyChain>>> = newChains();
  readonly #selections = new Selections();
  #portNumbers: ReadonlyMap<string, number> = new Map();

  /** Undefined when no network has a policy, and no pod of this node is restricted. */
  design(input: FilterInput): FilterTable | undefined {
    const { policies, networks, endpoints } = input;
    const hasNetworkPolicy = !policies.every(isOfCluster);
    if (!hasNetworkPolicy && !endpoints.some(({ pod }) => pod)) return undefined;
    const pools = JSON.stringify(networks.map(({ name, pools: each, labels }) => [name, each, labels]));
    if (pools !== this.#networks) this.#chains = newChains();
    if (policies !== this.#policies || pools !== this.#networks) this.#prepared = prepare(policies);
    this.#policies = policies;
    this.#networks = pools;
    const needed = new Set<EndpointChain>();
    const egress = this.#direction("egress", networks, endpoints, needed);
    const ingress = this.#direction("ingress", networks, endpoints, needed);
    if (!hasNetworkPolicy && needed.values().every((chain) => chain === openChain)) return undefined;
    const chains = new Map<string, readonly string[]>();
    const refusals = new Map<number, PolicyRefusal>();
    const used = new Set<Selection>();
    for (const chain of needed) {
      for (const [name, rules] of chain.chains) chains.set(name, rules);
      for (const { selections } of chain.policies) for (const selection of selections) used.add(selection);
      if (chain.refusal) refusals.set(chain.refusal.mark, chain.refusal);
    }
    const members = this.#selections.members(used, input);
    const segments = this.#segments(networks, endpoints, { egress, ingress });
    return { egress, ingress, chains, refusals, ...members, ...(segments.ports.length > 0 && { segments }) };
  }

  #segments(
    networks: readonly PolicyNetwork[],
    endpoints: readonly PolicyEndpoint[],
    tables: Pick<FilterTable, Direction>,
  ): SegmentTable {
    const taken = new Set(this.#portNumbers.values());
    let last = 0;
    const freeNumber = () => {
      do last++;
      while (taken.has(last));
      return last;
    };
    const present = new Set<string>();
    const ports = endpoints.flatMap(({ network, pod, port: name, ips }) => {
      const [ip] = ips;
      if (name === undefined || ip === undefined || !(pod || this.#prepared.has(network))) return [];
      present.add(network);
      const chainOf = (direction: Direction) => tables[direction].verdicts.get(ip) ?? open;
      const number = this.#portNumbers.get(name) ?? freeNumber();
      return [{ name, number, ips, egress: chainOf("egress"), ingress: chainOf("ingress") }];
    });
    this.#portNumbers = new Map(ports.map(({ name, number }) => [name, number]));
    return { ports, pools: networks.filter(({ name }) => present.has(name)).flatMap(({ pools }) => pools) };
  }

  #direction(
    direction: Direction,
    networks: readonly PolicyNetwork[],
    endpoints: readonly PolicyEndpoint[],
    needed: Set<EndpointChain>,
  ): DirectionTable {
    const verdicts = new Map<Ip, string>();
    for (const endpoint of endpoints) {
      const chain = this.#chainOf(endpoint, direction, networks);
      if (!chain) continue;
      needed.add(chain);
      for (const ip of endpoint.ips) verdicts.set(ip, chain.name);
    }
    // A bridge also carries the packets of other nodes' containers, which have no verdict here.
    const guarded = networks.filter(
      ({ name, hasSegment }) => !hasSegment && (this.#prepared.get(name)?.[direction].all.length ?? 0) > 0,
    );
    return { verdicts, guarded: new Set(guarded.flatMap(({ pools }) => pools)) };
  }

  /** Returns undefined for an endpoint that needs no verdict: it is open, or closed by its network's guard. */
  #chainOf(
    { network, labels, pod, port }: PolicyEndpoint,
    direction: Direction,
    networks: readonly PolicyNetwork[],
  ): EndpointChain | undefined {
    if (pod === "unknown") return closedChain;
    const ofNamespace = pod && this.#prepared.get(scopeOf(pod))?.[direction];
    const asPod = ofNamespace && this.#endpointChain(ofNamespace, pod.labels, direction, networks);
    const ofNetwork = this.#prepared.get(network)?.[direction];
    if (!ofNetwork || ofNetwork.all.length === 0) return asPod;
    if (ofNetwork.selects && labels === undefined) return port === undefined ? undefined : closedChain;
    const asContainer = this.#endpointChain(ofNetwork, labels ?? noLabels, direction, networks);
    if (!asPod || asPod === openChain) return asContainer;
    return asContainer === openChain ? asPod : jointChain(asContainer, asPod, direction);
  }

  #endpointChain(
    policies: SelectedPolicies,
    labels: Labels,
    direction: Direction,
    networks: readonly PolicyNetwork[],
  ): EndpointChain {
    const known = policies.chains.get(labels);
    if (known) return known;
    const selecting = policies.index
      .candidates(labels)
      .filter((policy) => matchesLabels(policy.endpoints, labels));
    const made = endpointChain(
      selecting.map((policy) => this.#chain(policy, direction, networks)),
      direction,
    );
    policies.chains.set(labels, made);
    return made;
  }

  #chain(policy: NetworkPolicy, direction: Direction, networks: readonly PolicyNetwork[]): PolicyChain {
    const known = this.#chains[direction].get(policy);
    if (known) return known;
    const made = policyChain(policy, direction, networks, (each) => this.#selections.of(each));
    this.#chains[direction].set(policy, made);
    return made;
  }
}

function newChains(): Readonly<Record<Direction, WeakMap<NetworkPolicy, PolicyChain>>> {
  return { ingress: new WeakMap(), egress: new WeakMap() };
}

function prepare(policies: readonly NetworkPolicy[]): Prepared {
  return new Map(
    [...Map.groupBy(policies, ({ network }) => network)].map(([scope, own]) => [
      scope,
      { ingress: selected(own, "ingress"), egress: selected(own, "egress") },
    ]),
  );
}

function selected(policies: readonly NetworkPolicy[], direction: Direction): SelectedPolicies {
  const all = policies.filter((policy) => policy[direction] !== undefined);
  const index = new SelectorIndex<NetworkPolicy>();
  for (const policy of all) index.add(policy.endpoints, policy);
  const selects = all.some(({ endpoints }) => endpoints.length > 0);
  return { all, index, selects, chains: new WeakMap() };
}

const soleChains = new WeakMap<PolicyChain, EndpointChain>();

/** With a single policy, as is common, the endpoint's chain has the rules itself. That saves a jump and a chain. */
function soleChain(policy: PolicyChain, direction: Direction): EndpointChain {
  const known = soleChains.get(policy);
  if (known) return known;
  const name = `e_${policy.name}`;
  const { rule, refusal } = refusalBy([policy], direction);
  const made: EndpointChain = {
    name,
    chains: [[name, [...policy.rules, rule]]],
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
function jointChain(asContainer: EndpointChain, asPod: EndpointChain, direction: Direction): EndpointChain {
  const known = jointChains.get(asContainer);
  if (known?.other === asPod) return known.joint;
  const joint = endpointChain([...asContainer.policies, ...asPod.policies], direction);
  jointChains.set(asContainer, { other: asPod, joint });
  return joint;
}

/** The chain of endpoints that these policies select. */
function endpointChain(policies: readonly PolicyChain[], direction: Direction): EndpointChain {
  const [only] = policies;
  if (!only) return openChain;
  if (policies.length === 1) return soleChain(only, direction);
  const names = policies.map(({ name }) => name).sort();
  const joined = `e_${names.join("_")}`;
  const name = joined.length <= nameMax ? joined : `e${hash("sha256", joined)}`;
  const { rule, refusal } = refusalBy(policies, direction);
  const jumps = [...names.map((target) => `jump ${target}`), rule];
  return {
    name,
    chains: [...policies.map((policy) => [policy.name, policy.rules] as const), [name, jumps]],
    policies,
    refusal,
  };
}

/** The mark depends on names only, so a policy keeps its count when its rules change. */
function refusalBy(chains: readonly PolicyChain[], direction: Direction) {
  const policies = chains.map(({ key }) => key).sort();
  const cause = `${direction} ${policies.join()}`;
  return { rule: refuseText(cause), refusal: { mark: refusalMark(cause), direction, policies } };
}
