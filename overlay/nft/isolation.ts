/**
 * The rules that enforce the table of base/reach: which containers may open connections to which peers.
 *
 * The decision is made where the packet leaves its container. `antispoof` has verified the source there, and
 * every node has the same table, so the receiving node checks only the machines of tenants (tenant-machines.ts). The operator's nodes reach all
 * containers, and source-table.ts keeps the outside away from internal networks. Replies pass, and
 * published ports are open to everybody but internal networks and tenants (tenant-floor.ts). On its own node an internal
 * container reaches only DNS and ICMP at the gateway: every service of the host that listens on all addresses listens
 * there too.
 *
 * The table has sets of pools, and one map from a source to the chain of its network. They change with networks
 * only, so an endpoint costs no rule and no element. The chains are absent when all networks are open. One set
 * of pairs of pools would be shorter, but nft 0.9.3 refuses it, and 0.9.8 lists its IPv6 prefixes wrongly.
 */
import { hash } from "node:crypto";
import { type Cidr, cidrFamily, type Family, outermostCidrs } from "../../base/addr/index.ts";
import { reaches } from "../../base/reach/index.ts";
import type { FabricNetwork } from "../desired.ts";
import { gateway4, hostPrefix } from "../entry/ownership.ts";
import { refuse } from "./refusals.ts";
import { switchedFrames } from "./segment.ts";
import {
  accept,
  addressSet,
  branch,
  cidrElement,
  dialled,
  field,
  isTranslated,
  jumpMap,
  link,
  match,
  type NftObject,
  pass,
  plainChain,
  protocols,
  rule,
} from "./syntax.ts";
import { type FloorInput, floorForwardRules, floorInputRules, hasTenants } from "./tenant-floor.ts";

const linkLocal6 = { prefix: { addr: "fe80::", len: 10 } };
/** ICMP destinations: the gateways, and `ff00::/8` to resolve their MAC (RFC 4861). */
const gatewayIcmp = [
  ["ip", "icmp", { prefix: { addr: "169.254.0.0", len: 16 } }],
  ["ip6", "ipv6-icmp", linkLocal6],
  ["ip6", "ipv6-icmp", { prefix: { addr: "ff00::", len: 8 } }],
] as const;
/** DNS, and DNS over TLS (RFC 7858). */
const dnsPorts = [
  ["udp", 53],
  ["tcp", 53],
  ["tcp", 853],
] as const;

/** Returns rules that let the queries of containers to their node's DNS server pass. */
export function gatewayDnsRules(inChain: string): NftObject[] {
  const toGateway = match("==", field("ip", "daddr"), gateway4);
  return dnsPorts.map(([protocol, port]) =>
    rule(inChain, toGateway, match("==", field(protocol, "dport"), port), pass),
  );
}

/** Keeps other machines from that server. Linux answers for a local address on every link, so a neighbour needs only a route. */
export function outsideQueryRules(name: string): NftObject[] {
  const isOutside = [match("==", field("ip", "daddr"), gateway4), link("iifname", "==", "@outer_links")];
  return branch(name, isOutside, "outside_queries", (target) => [
    // A container whose interface another plugin has created may be on the LAN.
    rule(target, match("==", field("ip", "saddr"), "@shared4"), pass),
    ...dnsPorts.map(([protocol, port]) =>
      rule(target, match("==", field(protocol, "dport"), port), ...refuse("outside-query")),
    ),
  ]);
}

/** Rules for forwarded packets that open a connection, with their sets. Empty when all networks are open. */
export function isolationRules(name: string, input: FloorInput): NftObject[] {
  const { networks, serviceRanges = [] } = input;
  const closed = networks.filter(({ policy }) => policy !== "open");
  if (closed.length === 0) return [];
  const sets = protocols.flatMap(([family, protocol]) => [
    ...ownPools(family, protocol, closed, serviceRanges),
    addressSet(
      `closed${family}`,
      family,
      closed.flatMap(({ pools }) => pools),
    ),
  ]);
  const each = (...rules: ((protocol: "ip" | "ip6", family: Family) => readonly unknown[])[]) =>
    rules.flatMap((make) => protocols.map(([family, protocol]) => rule(name, ...make(protocol, family))));
  return [
    ...sets,
    ...switchedFrames(name, networks),
    ...each(
      (protocol, family) => [{ vmap: { key: field(protocol, "saddr"), data: `@within${family}` } }],
      (protocol, family) => [
        match("==", field(protocol, "saddr"), `@internal${family}`),
        ...refuse("internal"),
      ],
    ),
    rule(name, match("!=", { meta: { key: "iifname" } }, `${hostPrefix}*`), accept),
    ...floorForwardRules(name, input),
    ...sharedNetworks(name, networks),
    ...publishedPorts(name, serviceRanges, accept),
    ...each(
      (protocol, family) => [
        match("==", field(protocol, "daddr"), `@closed${family}`),
        ...refuse("isolated"),
      ],
      (protocol, family) => [
        match("==", field(protocol, "saddr"), `@closed${family}`),
        match("==", field(protocol, "daddr"), `@pools${family}`),
        ...refuse("isolated"),
      ],
    ),
  ];
}

/** The sets `shared…` of source-scope.ts mean something else. */
function sharedNetworks(name: string, networks: readonly FabricNetwork[]): NftObject[] {
  const pools = networks.flatMap((network) => (network.policy === "shared" ? network.pools : []));
  if (pools.length === 0) return [];
  return protocols.flatMap(([family, ip]) => {
    const set = `serving${family}`;
    const enters = [match("==", field(ip, "daddr"), `@${set}`), match("!=", field(ip, "saddr"), `@${set}`)];
    return [addressSet(set, family, pools), rule(name, ...enters, accept)];
  });
}

/** A service address is no published port: it opens no path to an instance that the client could not reach itself. */
export function publishedPorts(
  name: string,
  serviceRanges: readonly Cidr[],
  verdict: NftObject,
): NftObject[] {
  if (serviceRanges.length === 0) return [rule(name, isTranslated, verdict)];
  return protocols.map(([family, protocol]) => {
    const range = serviceRanges.find((each) => cidrFamily(each) === family);
    const isOther =
      range === undefined
        ? match("==", { meta: { key: "nfproto" } }, family === 4 ? "ipv4" : "ipv6")
        : match("!=", dialled(protocol), cidrElement(range));
    return rule(name, isTranslated, isOther, verdict);
  });
}

/** Rules for packets of containers that open a connection to their node. Empty without tenants and internal networks. */
export function isolationInputRules(name: string, input: FloorInput): NftObject[] {
  const hasInternal = input.networks.some((network) => !reaches(network, undefined));
  if (!hasInternal && !hasTenants(input)) return [];
  const transport = { meta: { key: "l4proto" } };
  return [
    ...gatewayIcmp.map(([protocol, icmp, range]) =>
      rule(name, match("==", field(protocol, "daddr"), range), match("==", transport, icmp), pass),
    ),
    ...gatewayDnsRules(name),
    // A link-local source does not show the container's network, so it has the rights of the most restricted one.
    rule(
      name,
      match("==", field("ip6", "saddr"), linkLocal6),
      match("!=", transport, "ipv6-icmp"),
      ...refuse(hasInternal ? "internal" : "tenant-node"),
    ),
    ...protocols.map(([family, protocol]) =>
      rule(name, match("==", field(protocol, "saddr"), `@internal${family}`), ...refuse("internal")),
    ),
    ...floorInputRules(name, input),
  ];
}

/**
 * Accepts traffic within one network: a map from source to chain, and per network a chain with its pools. That chain also accepts
 * the published ports in the further networks of a tenant.
 */
function ownPools(
  family: Family,
  protocol: "ip" | "ip6",
  networks: readonly FabricNetwork[],
  serviceRanges: readonly Cidr[],
): NftObject[] {
  const isOfFamily = (range: Cidr) => cidrFamily(range) === family;
  const noService = serviceRanges
    .filter(isOfFamily)
    .map((range) => match("!=", dialled(protocol), cidrElement(range)));
  const byTenant = Map.groupBy(networks, ({ tenant }) => tenant);
  const name = `within${family}`;
  const chains: NftObject[] = [];
  const rules: NftObject[] = [];
  const sources = new Map<Cidr, string>();
  const unused = new Set(outermostCidrs(networks.flatMap(({ pools }) => pools)));
  for (const network of networks.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
    const pools = network.pools.filter(isOfFamily);
    // The address plan has no overlaps; nft would refuse a whole map that had one.
    const own = pools.filter((pool) => unused.delete(pool));
    if (own.length === 0) continue;
    // A packet that meets a change of the table finds the old rules by the new map, so a name keeps its network.
    const target = `${name}_${hash("sha256", network.name).slice(0, 12)}`;
    chains.push(plainChain(target));
    for (const pool of own) {
      sources.set(pool, target);
      rules.push(rule(target, match("==", field(protocol, "daddr"), cidrElement(pool)), accept));
    }
    if (network.tenant === undefined || !reaches(network, undefined)) continue;
    const siblings = byTenant.get(network.tenant)?.filter((other) => other !== network) ?? [];
    for (const pool of siblings.flatMap((other) => other.pools.filter(isOfFamily)).toSorted()) {
      const toPool = match("==", field(protocol, "daddr"), cidrElement(pool));
      rules.push(rule(target, toPool, isTranslated, ...noService, accept));
    }
  }
  return [...chains, ...rules, jumpMap(name, family, [...sources])];
}
