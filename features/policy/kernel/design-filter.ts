/**
 * Computes the desired table of a node from all policies and the endpoints of the node. Only what selects one of these
 * endpoints gets into the table. With a thousand policies over a thousand endpoints this takes some milliseconds after
 * the first time, because compiled policies are kept.
 */
import type { Ip } from "../../../base/addr/index.ts";
import type { Chain } from "../../../overlay/index.ts";
import {
  applying,
  isOfCluster,
  type Labels,
  labelSetsOf,
  type NetworkPolicy,
  parseScope,
  SelectorIndex,
  scopeOf,
  usesDomainNames,
} from "../../../policy/index.ts";
import {
  closedChain,
  type EndpointChain,
  endpointChain,
  isRestricting,
  jointChain,
  openChain,
  resolverChain,
} from "./endpoint-chain.ts";
import type { FilterInput, PolicyEndpoint } from "./filter-input.ts";
import {
  type Direction,
  type DirectionTable,
  type FilterTable,
  type NameSelection,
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
  readonly chains: WeakMap<object, EndpointChain>;
}

/** All of a table but the members of its selections. */
interface Layout {
  readonly table: Omit<FilterTable, "peers" | "ports">;
  readonly used: ReadonlySet<Selection>;
}

const noLabels: Labels = {};

export class FilterDesigner {
  #policies: readonly NetworkPolicy[] | undefined;
  #enforced: Prepared = new Map();
  #audited: Prepared = new Map();
  #endpoints: readonly PolicyEndpoint[] | undefined;
  #layout: Layout | undefined;
  #usesDns = false;
  #networks = "";
  #chains: Readonly<Record<Direction, WeakMap<NetworkPolicy, PolicyChain>>> = newChains();
  readonly #selections: Selections;
  /** The numbers of the bridges' ports in the kernel's table, by name. */
  #portNumbers: ReadonlyMap<string, number> = new Map();

  /** `taken`: numbers that mean something else in the kernel's table, and that no selection may get. */
  constructor(taken: ReadonlySet<number> = new Set()) {
    this.#selections = new Selections(taken);
  }

  set portNumbers(numbers: ReadonlyMap<string, number>) {
    this.#portNumbers = numbers;
    this.#endpoints = undefined;
  }

  /** Whether a policy of the last design has a rule by name, or limits queries. */
  get usesDns(): boolean {
    return this.#usesDns;
  }

  /** Undefined when no network has a policy, and no pod of this node is restricted. */
  design(input: FilterInput): FilterTable | undefined {
    const { policies, networks, endpoints } = input;
    const hasNetworkPolicy = !policies.every(isOfCluster);
    if (!hasNetworkPolicy && !endpoints.some(({ pod }) => pod)) return undefined;
    const pools = JSON.stringify(networks);
    if (pools !== this.#networks) this.#chains = newChains();
    const hasOtherRules = policies !== this.#policies || pools !== this.#networks;
    if (hasOtherRules) this.#prepare(policies);
    if (hasOtherRules || endpoints !== this.#endpoints) this.#layout = this.#lay(input, hasNetworkPolicy);
    this.#networks = pools;
    this.#endpoints = endpoints;
    return this.#layout && { ...this.#layout.table, ...this.#selections.members(this.#layout.used, input) };
  }

  #lay(input: FilterInput, hasNetworkPolicy: boolean): Layout | undefined {
    const needed = new Set<EndpointChain>();
    const egress = this.#direction("egress", input, needed);
    const ingress = this.#direction("ingress", input, needed);
    if (!hasNetworkPolicy && needed.values().every((chain) => chain === openChain)) return undefined;
    const dns = this.#dns(input, needed);
    const chains = new Map<string, Chain>();
    const refusals = new Map<number, PolicyRefusal & { readonly mark: number }>();
    const used = new Set<Selection>();
    for (const chain of needed) {
      for (const each of chain.chains) chains.set(each.name, each);
      for (const { selections } of chain.policies) for (const selection of selections) used.add(selection);
      if (chain.refusal) refusals.set(chain.refusal.mark, chain.refusal);
    }
    const isEnforcing =
      this.#enforced.keys().some((scope) => !parseScope(scope)) ||
      needed.values().some(({ name }) => isRestricting(name));
    const segments = this.#segments(input, { egress, ingress }, isEnforcing);
    const table = { egress, ingress, chains, refusals, ...dns };
    return { table: segments.ports.length > 0 ? { ...table, segments } : table, used };
  }

  #prepare(policies: readonly NetworkPolicy[]): void {
    this.#policies = policies;
    this.#enforced = prepare(policies.filter(({ isAudit }) => !isAudit));
    this.#audited = prepare(policies.filter(({ isAudit }) => isAudit));
    this.#usesDns = policies.some(usesDomainNames);
  }

  /** `isEnforcing`: the table would also exist without the policies in audit mode. */
  #segments(
    { networks, endpoints }: FilterInput,
    tables: Pick<FilterTable, Direction>,
    isEnforcing: boolean,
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
      if (name === undefined || ip === undefined) return [];
      const isGuarded = (pod !== undefined && isEnforcing) || this.#enforced.has(network);
      if (!isGuarded && !pod && !this.#audited.has(network)) return [];
      if (isGuarded) present.add(network);
      const chainOf = (direction: Direction) => tables[direction].verdicts.get(ip) ?? open;
      const number = this.#portNumbers.get(name) ?? freeNumber();
      return [{ name, number, ips, isGuarded, egress: chainOf("egress"), ingress: chainOf("ingress") }];
    });
    this.#portNumbers = new Map(ports.map(({ name, number }) => [name, number]));
    return { ports, pools: networks.filter(({ name }) => present.has(name)).flatMap(({ pools }) => pools) };
  }

  #direction(
    direction: Direction,
    { networks, endpoints }: FilterInput,
    needed: Set<EndpointChain>,
  ): DirectionTable {
    const verdicts = new Map<Ip, string>();
    for (const endpoint of endpoints) {
      const chain = this.#verdictOf(endpoint, direction, networks);
      if (!chain) continue;
      needed.add(chain);
      for (const ip of endpoint.ips) verdicts.set(ip, chain.name);
    }
    // A bridge also carries the packets of other nodes' containers, which have no verdict here.
    const guarded = networks.filter(
      ({ name, hasSegment }) => !hasSegment && (this.#enforced.get(name)?.[direction].all.length ?? 0) > 0,
    );
    return { verdicts, guarded: new Set(guarded.flatMap(({ pools }) => pools)) };
  }

  /** Adds the chains for other resolvers to `needed`. */
  #dns(
    { networks, endpoints }: FilterInput,
    needed: Set<EndpointChain>,
  ): Pick<FilterTable, "named" | "resolvers"> {
    const named = new Map<Ip, readonly NameSelection[]>();
    const resolvers = new Map<Ip, string>();
    for (const endpoint of this.#usesDns ? endpoints : []) {
      const egress = this.#verdictOf(endpoint, "egress", networks);
      const selections = (egress?.policies ?? [])
        .flatMap((policy) => policy.selections)
        .filter((selection) => selection.kind === "names");
      const resolver = resolverChain(egress) ?? resolverChain(this.#auditOf(endpoint, "egress", networks));
      if (resolver) needed.add(resolver);
      for (const ip of endpoint.ips) {
        if (selections.length > 0) named.set(ip, selections);
        if (resolver) resolvers.set(ip, resolver.name);
      }
    }
    return { named, resolvers };
  }

  /**
   * Returns undefined for an endpoint that needs no verdict: it is open, or closed by its network's guard. Policies in audit
   * mode count only for an open endpoint: beside an enforced policy they would allow more, and refuse nothing more.
   */
  #verdictOf(
    endpoint: PolicyEndpoint,
    direction: Direction,
    networks: readonly PolicyNetwork[],
  ): EndpointChain | undefined {
    if (endpoint.pod === "unknown") return closedChain;
    const enforced = this.#chainOf(this.#enforced, endpoint, direction, networks);
    if (enforced === "unknown") return endpoint.port === undefined ? undefined : closedChain;
    if (enforced && enforced !== openChain) return enforced;
    return this.#auditOf(endpoint, direction, networks) ?? enforced;
  }

  #auditOf(
    endpoint: PolicyEndpoint,
    direction: Direction,
    networks: readonly PolicyNetwork[],
  ): EndpointChain | undefined {
    if (this.#audited.size === 0) return undefined;
    const chain = this.#chainOf(this.#audited, endpoint, direction, networks);
    return chain === "unknown" || chain === openChain ? undefined : chain;
  }

  /** Returns "unknown" if it depends on labels that are not known yet. */
  #chainOf(
    prepared: Prepared,
    endpoint: PolicyEndpoint,
    direction: Direction,
    networks: readonly PolicyNetwork[],
  ): EndpointChain | "unknown" | undefined {
    const { network, labels, pod } = endpoint;
    if (pod === "unknown") return pod;
    const ofNamespace = pod && prepared.get(scopeOf(pod))?.[direction];
    const asPod = ofNamespace && this.#endpointChain(ofNamespace, pod, direction, networks);
    const ofNetwork = prepared.get(network)?.[direction];
    if (!ofNetwork || ofNetwork.all.length === 0) return asPod;
    if (ofNetwork.selects && labels === undefined) return "unknown";
    const asContainer = this.#endpointChain(ofNetwork, endpoint, direction, networks);
    if (!asPod || asPod === openChain) return asContainer;
    return asContainer === openChain ? asPod : jointChain(asContainer, asPod, direction);
  }

  #endpointChain(
    policies: SelectedPolicies,
    labelled: Pick<PolicyEndpoint, "labels" | "ownLabels" | "memberLabels">,
    direction: Direction,
    networks: readonly PolicyNetwork[],
  ): EndpointChain {
    const key = labelled.memberLabels ?? labelled.ownLabels ?? labelled.labels ?? noLabels;
    const known = policies.chains.get(key);
    if (known) return known;
    const candidates = new Set(labelSetsOf(labelled).flatMap((labels) => policies.index.candidates(labels)));
    // All these policies have one scope.
    const { labels, ownLabels, memberLabels } = labelled;
    const network = policies.all[0]?.network;
    const selecting = applying([...candidates], { network, labels, ownLabels, memberLabels }, direction);
    const made = endpointChain(
      selecting.map((policy) => this.#chain(policy, direction, networks)),
      direction,
    );
    policies.chains.set(key, made);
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
