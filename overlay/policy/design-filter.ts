/**
 * Computes the desired table of a node from all policies and the endpoints of the node. Only what selects one of these
 * endpoints gets into the table. With a thousand policies over a thousand endpoints this takes some milliseconds after
 * the first time, because compiled policies are kept.
 */
import { hash } from "node:crypto";
import type { Ip } from "../../base/addr/index.ts";
import {
  isGroupMember,
  type Labels,
  matchesLabels,
  type NetworkPolicy,
  type PeerGroup,
  peerGroupsOf,
  SelectorIndex,
} from "../../policy/index.ts";
import { refusalMark, refuseText } from "../nft/index.ts";
import {
  type Direction,
  type DirectionTable,
  type FilterTable,
  open,
  type PolicyRefusal,
  type SegmentTable,
} from "./filter-table.ts";
import { type PolicyChain, type PolicyNetwork, policyChain, type Selection } from "./policy-chain.ts";

/** An endpoint of this node. */
export interface PolicyEndpoint {
  readonly network: string;
  readonly networkLabels?: Labels | undefined;
  readonly ips: readonly Ip[];
  /** Undefined while they are unknown: the endpoint is closed if they matter. */
  readonly labels: Labels | undefined;
  /** Name of its host end, in a layer-2 network. */
  readonly port?: string;
}

export interface FilterInput {
  readonly policies: readonly NetworkPolicy[];
  readonly networks: readonly PolicyNetwork[];
  readonly endpoints: readonly PolicyEndpoint[];
  /** Members of a peer group on other nodes. While they stay the same, so should the list: that saves a comparison. */
  readonly remoteMembers: (group: string) => readonly Ip[];
}

interface Prepared {
  readonly byNetwork: ReadonlyMap<string, Readonly<Record<Direction, SelectedPolicies>>>;
  readonly groups: SelectorIndex<PeerGroup>;
}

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
  readonly selections: readonly Selection[];
  readonly refusal?: PolicyRefusal & { readonly mark: number };
}

interface KnownMembers {
  readonly remote: readonly (readonly Ip[])[];
  readonly own: string;
  readonly all: ReadonlySet<Ip>;
}

const nameMax = 120;
const noLabels: Labels = {};
const openChain: EndpointChain = { name: open, chains: [], selections: [] };
const closedChain: EndpointChain = {
  name: "closed",
  chains: [["closed", [refuseText("unlabelled")]]],
  selections: [],
};

export class FilterDesigner {
  #policies: readonly NetworkPolicy[] | undefined;
  #prepared: Prepared = { byNetwork: new Map(), groups: new SelectorIndex() };
  #networks = "";
  #chains: Readonly<Record<Direction, WeakMap<NetworkPolicy, PolicyChain>>> = newChains();
  /** By the ids of their groups. A number never gets another meaning, so compiled policies stay valid. */
  readonly #selections = new Map<string, Selection>();
  #lastSelection = 0;
  readonly #knownMembers = new WeakMap<Selection, KnownMembers>();
  #portNumbers: ReadonlyMap<string, number> = new Map();

  /** Undefined when there is no policy. */
  design({ policies, networks, endpoints, remoteMembers }: FilterInput): FilterTable | undefined {
    if (policies.length === 0) return undefined;
    const pools = JSON.stringify(networks.map(({ name, pools: each, labels }) => [name, each, labels]));
    if (pools !== this.#networks) this.#chains = newChains();
    if (policies !== this.#policies || pools !== this.#networks) this.#prepared = prepare(policies);
    this.#policies = policies;
    this.#networks = pools;
    const needed = new Set<EndpointChain>();
    const egress = this.#direction("egress", networks, endpoints, needed);
    const ingress = this.#direction("ingress", networks, endpoints, needed);
    const chains = new Map<string, readonly string[]>();
    const refusals = new Map<number, PolicyRefusal>();
    const used = new Set<Selection>();
    for (const chain of needed) {
      for (const [name, rules] of chain.chains) chains.set(name, rules);
      for (const selection of chain.selections) used.add(selection);
      if (chain.refusal) refusals.set(chain.refusal.mark, chain.refusal);
    }
    for (const [key, selection] of this.#selections) if (!used.has(selection)) this.#selections.delete(key);
    const selections = this.#members(used, endpoints, remoteMembers);
    const segments = this.#segments(networks, endpoints, { egress, ingress });
    return { egress, ingress, chains, refusals, selections, ...(segments.ports.length > 0 && { segments }) };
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
    const ports = endpoints.flatMap(({ network, port: name, ips }) => {
      const [ip] = ips;
      if (name === undefined || ip === undefined || !this.#prepared.byNetwork.has(network)) return [];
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
    const { byNetwork } = this.#prepared;
    const verdicts = new Map<Ip, string>();
    for (const { network, ips, labels, port } of endpoints) {
      const policies = byNetwork.get(network)?.[direction];
      if (!policies || policies.all.length === 0) continue;
      const isUnknown = policies.selects && labels === undefined;
      if (isUnknown && port === undefined) continue;
      const chain = isUnknown
        ? closedChain
        : this.#endpointChain(policies, labels ?? noLabels, direction, networks);
      needed.add(chain);
      for (const ip of ips) verdicts.set(ip, chain.name);
    }
    // A bridge also carries the packets of other nodes' containers, which have no verdict here.
    const guarded = networks.filter(
      ({ name, hasSegment }) => !hasSegment && (byNetwork.get(name)?.[direction].all.length ?? 0) > 0,
    );
    return { verdicts, guarded: new Set(guarded.flatMap(({ pools }) => pools)) };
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
    const made = policyChain(policy, direction, networks, (groups) => this.#select(groups));
    this.#chains[direction].set(policy, made);
    return made;
  }

  #select(groups: readonly string[]): Selection {
    const key = groups.join();
    const selection = this.#selections.get(key) ?? { number: ++this.#lastSelection, groups };
    this.#selections.set(key, selection);
    return selection;
  }

  #members(
    used: ReadonlySet<Selection>,
    endpoints: readonly PolicyEndpoint[],
    remoteMembers: FilterInput["remoteMembers"],
  ): FilterTable["selections"] {
    const local = new Map<string, Ip[]>();
    for (const { network, networkLabels, ips, labels } of endpoints) {
      if (!labels) continue;
      for (const group of this.#prepared.groups.candidates(labels)) {
        if (!isGroupMember(group, { name: network, labels: networkLabels }, labels)) continue;
        const known = local.get(group.id);
        if (known) known.push(...ips);
        else local.set(group.id, [...ips]);
      }
    }
    const members = new Map<number, ReadonlySet<Ip>>();
    for (const selection of used) {
      const remote = selection.groups.map(remoteMembers);
      const ownIps = selection.groups.flatMap((id) => local.get(id) ?? []);
      const own = ownIps.join();
      const known = this.#knownMembers.get(selection);
      const isSame = known?.own === own && remote.every((each, i) => each === known.remote[i]);
      const all = isSame ? known.all : new Set(ownIps.concat(...remote));
      if (!isSame) this.#knownMembers.set(selection, { remote, own, all });
      members.set(selection.number, all);
    }
    return members;
  }
}

/** Returns the groups to which an endpoint belongs, for the other nodes. */
export function groupsOf(
  groups: SelectorIndex<PeerGroup>,
  { network: name, networkLabels, labels }: Pick<PolicyEndpoint, "network" | "networkLabels" | "labels">,
): readonly string[] {
  if (!labels) return [];
  const network = { name, labels: networkLabels };
  const found = groups.candidates(labels).filter((group) => isGroupMember(group, network, labels));
  return [...new Set(found.map(({ id }) => id))];
}

export function indexGroups(policies: readonly NetworkPolicy[]): SelectorIndex<PeerGroup> {
  const index = new SelectorIndex<PeerGroup>();
  const groups = new Map(policies.flatMap(peerGroupsOf).map((group) => [group.id, group]));
  for (const group of groups.values()) index.add(group.peer.endpoints, group);
  return index;
}

function newChains(): Readonly<Record<Direction, WeakMap<NetworkPolicy, PolicyChain>>> {
  return { ingress: new WeakMap(), egress: new WeakMap() };
}

function prepare(policies: readonly NetworkPolicy[]): Prepared {
  const byNetwork = new Map(
    [...Map.groupBy(policies, ({ network }) => network)].map(([network, own]) => [
      network,
      { ingress: selected(own, "ingress"), egress: selected(own, "egress") },
    ]),
  );
  return { byNetwork, groups: indexGroups(policies) };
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
    selections: policy.selections,
  };
  soleChains.set(policy, made);
  return made;
}

/** The chain of endpoints that these policies select. */
function endpointChain(policies: readonly PolicyChain[], direction: Direction): EndpointChain {
  const [only] = policies;
  if (!only) return openChain;
  if (policies.length === 1) return soleChain(only, direction);
  const names = policies.map(({ name }) => name).sort();
  const joined = `e_${names.join("_")}`;
  const name = joined.length <= nameMax ? joined : `e${hash("sha256", joined)}`;
  const selections = policies.flatMap((policy) => policy.selections);
  const { rule, refusal } = refusalBy(policies, direction);
  const jumps = [...names.map((target) => `jump ${target}`), rule];
  return {
    name,
    chains: [...policies.map((policy) => [policy.name, policy.rules] as const), [name, jumps]],
    selections,
    refusal,
  };
}

/** The mark depends on names only, so a policy keeps its count when its rules change. */
function refusalBy(chains: readonly PolicyChain[], direction: Direction) {
  const policies = chains.map(({ key }) => key).sort();
  const cause = `${direction} ${policies.join()}`;
  return { rule: refuseText(cause), refusal: { mark: refusalMark(cause), direction, policies } };
}
