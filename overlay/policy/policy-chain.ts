/**
 * Compiles one direction of a policy to a chain of accepting rules, one for each kind of peer, family and protocol. All
 * peers of a rule that are selected by labels are one selection.
 */
import { hash } from "node:crypto";
import { type Cidr, cidrFamily, cidrPrefix } from "../../base/addr/index.ts";
import {
  allPorts,
  hasMembers,
  type LabelledNetwork,
  type NetworkPolicy,
  type PolicyPeer,
  type PortRange,
  peerGroup,
  selectsNetwork,
} from "../../policy/index.ts";
import type { Direction } from "./filter-table.ts";
import { families, quoted } from "./script.ts";

export interface PolicyNetwork extends LabelledNetwork {
  readonly pools: readonly Cidr[];
  /** Its containers are ports of a bridge. */
  readonly hasSegment?: boolean;
}

/** The members of some peer groups, which have this number in the sets of peers. */
export interface Selection {
  readonly number: number;
  readonly groups: readonly string[];
}

export interface PolicyChain {
  readonly name: string;
  /** `NETWORK/NAME` of the policy. */
  readonly key: string;
  readonly rules: readonly string[];
  readonly selections: readonly Selection[];
}

/** Returns the selection of the peer groups with these ids, which are sorted. */
type Select = (groups: readonly string[]) => Selection;

/** nft(8) accepts comments of up to 128 bytes. */
const commentMax = 120;
/** Up to so many values get a rule each. A list in braces is one more set for Linux to search: see filter-table.ts. */
const separateRulesMax = 3;

export function policyChain(
  policy: NetworkPolicy,
  direction: Direction,
  networks: readonly PolicyNetwork[],
  select: Select,
): PolicyChain {
  const key = `${policy.network}/${policy.name}`;
  const accept = `accept comment ${quoted(key.slice(0, commentMax))}`;
  const side = direction === "ingress" ? "saddr" : "daddr";
  const rules: string[] = [];
  const selections: Selection[] = [];
  for (const { peers, ports } of policy[direction] ?? []) {
    const places = peers.length === 0 ? [""] : rangeMatches(policy.network, peers, side, networks);
    const groups = groupIds(policy.network, peers);
    if (groups.length > 0) {
      const selection = select(groups);
      selections.push(selection);
      places.push(...selectionMatches(selection, side, networks));
    }
    for (const port of portMatches(ports))
      for (const place of places) rules.push(`${place} ${port} ${accept}`);
  }
  const digest = hash("sha256", `${key} ${direction} ${rules.join("\n")}`).slice(0, 12);
  return { name: `p${digest}`, key, rules, selections };
}

function groupIds(ownNetwork: string, peers: readonly PolicyPeer[]): readonly string[] {
  const ids = new Set<string>();
  for (const peer of peers)
    if (peer.kind === "endpoints" && hasMembers(peer)) ids.add(peerGroup(ownNetwork, peer).id);
  return [...ids].sort();
}

/** nft has no constants in the key of a lookup. `meta mark & 0 | N` is N for every packet, and changes no mark. */
function selectionMatches(
  { number }: Selection,
  side: string,
  networks: readonly PolicyNetwork[],
): readonly string[] {
  return families
    .filter(({ family }) => networks.some(({ pools }) => pools.some((pool) => cidrFamily(pool) === family)))
    .map(({ family, ip }) => `${ip} ${side} . meta mark & 0 | ${number} @peers${family}`);
}

/** Returns alternative matches for the peers that are address blocks or whole networks. */
function rangeMatches(
  ownNetwork: string,
  peers: readonly PolicyPeer[],
  side: string,
  networks: readonly PolicyNetwork[],
): string[] {
  const matches: string[] = [];
  const networkPools = new Set<Cidr>();
  for (const peer of peers) {
    if (peer.kind === "block") matches.push(blockMatch(peer, side));
    else if (!hasMembers(peer))
      for (const pool of poolsOf(ownNetwork, peer, networks)) networkPools.add(pool);
  }
  for (const { family, ip } of families)
    matches.push(
      ...anyOf(`${ip} ${side}`, [...networkPools].filter((pool) => cidrFamily(pool) === family).sort()),
    );
  return matches;
}

function poolsOf(
  ownNetwork: string,
  peer: Extract<PolicyPeer, { kind: "endpoints" }>,
  networks: readonly PolicyNetwork[],
): readonly Cidr[] {
  const chosen = networks.filter((network) => selectsNetwork(ownNetwork, peer, network));
  return chosen.flatMap(({ pools }) => pools);
}

function blockMatch({ cidr, except }: Extract<PolicyPeer, { kind: "block" }>, side: string): string {
  const { family, ip } = cidrFamily(cidr) === 4 ? families[0] : families[1];
  const networkPools = cidrPrefix(cidr) === 0 ? `meta nfproto ipv${family}` : `${ip} ${side} ${cidr}`;
  return [networkPools, ...except.map((each) => `${ip} ${side} != ${each}`)].join(" ");
}

/** Returns alternative matches. */
function portMatches(ports: readonly PortRange[]): readonly string[] {
  if (ports.length === 0) return [""];
  return [...Map.groupBy(ports, ({ protocol }) => protocol)].flatMap(([protocol, ofProtocol]) => {
    const ranges = merged(ofProtocol);
    if (ranges.some(({ first, last }) => first === allPorts.first && last === allPorts.last))
      return [`meta l4proto ${protocol}`];
    const values = ranges.map(({ first, last }) => (first === last ? `${first}` : `${first}-${last}`));
    return anyOf(`${protocol} dport`, values);
  });
}

function anyOf(field: string, values: readonly string[]): readonly string[] {
  if (values.length > separateRulesMax) return [`${field} { ${values.join()} }`];
  return values.map((value) => `${field} ${value}`);
}

/** nft refuses ranges that overlap. */
function merged(ranges: readonly PortRange[]): readonly Pick<PortRange, "first" | "last">[] {
  const result: { first: number; last: number }[] = [];
  for (const { first, last } of ranges.toSorted((a, b) => a.first - b.first)) {
    const before = result.at(-1);
    if (before && first <= before.last + 1) before.last = Math.max(before.last, last);
    else result.push({ first, last });
  }
  return result;
}
