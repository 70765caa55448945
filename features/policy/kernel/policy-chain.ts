/**
 * Compiles one direction of a policy to a chain of accepting rules, one for each kind of peer, family and protocol. All
 * containers that a rule selects by labels are one selection.
 *
 * The named ports of a rule are one lookup of the destination's address and port per protocol. So they combine with every
 * kind of peer, and a chain does not depend on the pods that use it.
 */
import { hash } from "node:crypto";
import { type Cidr, cidrFamily, cidrPrefix, type Family } from "../../../base/addr/index.ts";
import { families, quoted } from "../../../overlay/index.ts";
import {
  allPorts,
  hasMembers,
  isSelectorPeer,
  type LabelledNetwork,
  type NamedPort,
  type NetworkPolicy,
  type PolicyPeer,
  type PortRange,
  patternsOfRule,
  peerGroup,
  selectsNetwork,
} from "../../../policy/index.ts";
import type { Direction } from "./filter-table.ts";

export interface PolicyNetwork extends LabelledNetwork {
  readonly pools: readonly Cidr[];
  /** Its containers are ports of a bridge. */
  readonly hasSegment?: boolean;
}

export type Selected =
  /** The members of the peer groups with these ids, which are sorted. */
  | { readonly kind: "peers"; readonly groups: readonly string[] }
  /** The pods' ports with these names, all of one protocol. An ingress rule needs only those of this node. */
  | { readonly kind: "ports"; readonly ports: readonly NamedPort[]; readonly direction: Direction }
  /** The addresses that the source has learned for these names, which are sorted. */
  | { readonly kind: "names"; readonly patterns: readonly string[] };

/** Its members have this number in the sets of peers, ports or names. */
export type Selection = Selected & { readonly number: number };

export interface PolicyChain {
  readonly name: string;
  /** `SCOPE/NAME` of the policy. */
  readonly key: string;
  readonly rules: readonly string[];
  readonly selections: readonly Selection[];
  readonly isAudit: true | undefined;
  readonly limitsQueries: true | undefined;
}

/** Matches a peer; without a family, every packet. */
interface Place {
  readonly family?: Family;
  readonly match: string;
}

/** nft(8) accepts comments of up to 128 bytes. */
const commentMax = 120;
/** Up to so many values get a rule each. A list in braces is one more set for Linux to search: see filter-table.ts. */
const separateRulesMax = 3;

export function policyChain(
  policy: NetworkPolicy,
  direction: Direction,
  networks: readonly PolicyNetwork[],
  selectionOf: (selected: Selected) => Selection,
): PolicyChain {
  const key = `${policy.network}/${policy.name}`;
  const accept = `accept comment ${quoted(key.slice(0, commentMax))}`;
  const side = direction === "ingress" ? "saddr" : "daddr";
  const used = families.filter(({ family }) =>
    networks.some(({ pools }) => pools.some((pool) => cidrFamily(pool) === family)),
  );
  const rules: string[] = [];
  const selections: Selection[] = [];
  /** nft has no constants in the key of a lookup. `meta mark & 0 | N` is N for every packet, and changes no mark. */
  const lookups = (selected: Selected, fields: (ip: string) => string): readonly Place[] => {
    const selection = selectionOf(selected);
    selections.push(selection);
    return used.map(({ family, ip }) => ({
      family,
      match: `${fields(ip)} . meta mark & 0 | ${selection.number} @${selected.kind}${family}`,
    }));
  };
  for (const rule of policy[direction] ?? []) {
    const { peers, ports } = rule;
    const places: Place[] =
      peers.length === 0 ? [{ match: "" }] : rangeMatches(policy.network, peers, side, networks);
    for (const groups of groupIds(policy.network, peers))
      places.push(...lookups({ kind: "peers", groups }, (ip) => `${ip} ${side}`));
    const patterns = [...new Set(patternsOfRule(rule))].sort();
    if (patterns.length > 0)
      places.push(...lookups({ kind: "names", patterns }, (ip) => `${ip} saddr . ${ip} daddr`));
    const ranges = ports.filter((port) => "first" in port);
    for (const port of ports.length === 0 ? [""] : portMatches(ranges))
      for (const { match } of places) rules.push(`${match} ${port} ${accept}`);
    const names = ports.filter((port) => "name" in port);
    for (const [protocol, alike] of Map.groupBy(names, (port) => port.protocol))
      for (const named of lookups(
        { kind: "ports", ports: alike, direction },
        (ip) => `${ip} daddr . ${protocol} dport`,
      ))
        for (const { family = named.family, match } of places)
          if (family === named.family) rules.push(`${match} ${named.match} ${accept}`);
  }
  const digest = hash("sha256", `${key} ${direction} ${rules.join("\n")}`).slice(0, 12);
  const { isAudit, limitsQueries } = policy;
  return { name: `p${digest}`, key, rules, selections, isAudit, limitsQueries };
}

/**
 * Returns the groups of each selection. A few groups of pods get one each, which all policies share: many policies name the
 * same namespace, and its new label would otherwise add its pods once per policy.
 */
function groupIds(ownNetwork: string, peers: readonly PolicyPeer[]): readonly (readonly string[])[] {
  const ids = { endpoints: new Set<string>(), pods: new Set<string>() };
  for (const peer of peers)
    if (isSelectorPeer(peer) && hasMembers(peer)) ids[peer.kind].add(peerGroup(ownNetwork, peer).id);
  const pods = [...ids.pods].sort();
  const ofPods = pods.length > separateRulesMax ? [pods] : pods.map((id) => [id]);
  return [[...ids.endpoints].sort(), ...ofPods].filter((groups) => groups.length > 0);
}

/** Returns alternative matches for the peers that are address blocks or whole networks. */
function rangeMatches(
  ownNetwork: string,
  peers: readonly PolicyPeer[],
  side: string,
  networks: readonly PolicyNetwork[],
): Place[] {
  const places: Place[] = [];
  const networkPools = new Set<Cidr>();
  for (const peer of peers) {
    if (peer.kind === "block") places.push(blockMatch(peer, side));
    else if (peer.kind === "endpoints" && !hasMembers(peer))
      for (const pool of poolsOf(ownNetwork, peer, networks)) networkPools.add(pool);
  }
  for (const { family, ip } of families) {
    const pools = [...networkPools].filter((pool) => cidrFamily(pool) === family).sort();
    for (const match of anyOf(`${ip} ${side}`, pools)) places.push({ family, match });
  }
  return places;
}

function poolsOf(
  ownNetwork: string,
  peer: Extract<PolicyPeer, { kind: "endpoints" }>,
  networks: readonly PolicyNetwork[],
): readonly Cidr[] {
  const chosen = networks.filter((network) => selectsNetwork(ownNetwork, peer, network));
  return chosen.flatMap(({ pools }) => pools);
}

function blockMatch({ cidr, except }: Extract<PolicyPeer, { kind: "block" }>, side: string): Place {
  const { family, ip } = cidrFamily(cidr) === 4 ? families[0] : families[1];
  const whole = cidrPrefix(cidr) === 0 ? `meta nfproto ipv${family}` : `${ip} ${side} ${cidr}`;
  return { family, match: [whole, ...except.map((each) => `${ip} ${side} != ${each}`)].join(" ") };
}

/** Returns alternative matches. */
function portMatches(ports: readonly PortRange[]): readonly string[] {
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
