/** The sources and destinations of source-table.ts, each in the words of docs/concepts/security.md and as matches of nftables. */
import { cidrContains, cidrFamily } from "../../base/addr/index.ts";
import { segmentLinks } from "../backends/index.ts";
import { hostPrefix } from "../entry/ownership.ts";
import { probePorts } from "../path/path-prober.ts";
import { containerProbeMarks } from "../path/probe-marks.ts";
import { probeRange, wireguardPrefix } from "../wireguard/index.ts";
import type { PoolSet, SourceScope } from "./source-scope.ts";
import {
  cidrElement,
  field,
  link,
  match,
  type NftObject,
  opensConnection,
  prefix,
  tunnelLinks,
} from "./syntax.ts";

/** A packet must satisfy all matches of one alternative. Without alternatives, no packet on this node can. */
export type Alternatives = readonly (readonly NftObject[])[];

export interface Term {
  readonly text: string;
  matches(scope: SourceScope): Alternatives;
  /** It excludes more packets than the source, or costs less, so a rule tests it first. */
  readonly isEarly?: boolean;
}

type Side = "saddr" | "daddr";

const containerLinks = `${hostPrefix}*`;
const always: Alternatives = [[]];
const onSharedLink = link("iifname", "==", "@shared_links");
const notOnSharedLink = link("iifname", "!=", "@shared_links");
const toThisNode = match("==", { fib: { result: "type", flags: ["daddr"] } }, "local");
const reverseRoute = { fib: { result: "oif", flags: ["saddr", "iif"] } };
/** Does not match the node's own addresses. */
const isRouted = match("!=", { fib: { result: "oif", flags: ["daddr"] } }, "0");

export const from = {
  any: term("any", () => always),
  own: term("the container's own or a link-local address", () => always),
  // fib(4) lets the sources of DHCP pass.
  notOwn: term("an address that the node does not route to this link", () => [
    [match("==", field("ip", "saddr"), prefix("0.0.0.0", 8))],
    // Only the agent can send on the link of the container probes.
    [match("==", reverseRoute, "0"), link("iifname", "!=", containerProbeMarks.link)],
  ]),
  unspecified: term("`::`", () => [[match("==", field("ip6", "saddr"), "::")]]),
  probePort: term(`UDP port ${probePorts.sourcePort}`, () => [[udp("sport", "==", probePorts.sourcePort)]]),
  segment: term("an address of the network, or an IPv6 link-local one", () => always),
  outsideSegment: term("an address outside the network", ({ family, ip, segment }) => {
    const own = (segment?.pools ?? []).filter((pool) => cidrFamily(pool) === family).map(cidrElement);
    if (family === 6) own.push(prefix("fe80::", 10));
    if (own.length === 0) return [[match("==", { meta: { key: "nfproto" } }, "ipv4")]];
    return [own.map((range) => match("!=", field(ip, "saddr"), range))];
  }),
  outside: term("an address outside the pools", (scope) => [[outside(scope, "saddr", "pools")]]),
  pool: term("a pool address", (scope) => within(scope, "saddr", "pools")),
  poolOnSharedLink: term("a pool address, on a shared link", (scope) =>
    within(scope, "saddr", "pools", onSharedLink),
  ),
  encrypted: term("an address of an encrypted network", (scope) => within(scope, "saddr", "encrypted")),
  localContainer: term("the address of a container of this node", () => [[route("saddr", containerLinks)]]),
  // A floating address of a layer-2 network may be on another node than its block; see policy/segment-parts.ts.
  routedLocalContainer: term(
    "the address of a container of this node, in a layer-2 network only with a policy",
    () => [[route("saddr", containerLinks), route("saddr", `${segmentLinks.bridge}*`, "!=")]],
  ),
  // Linux drops these packets itself in IPv4.
  thisNode: term("an address of this node", (scope) =>
    scope.family === 6 ? [[match("==", { fib: { result: "type", flags: ["saddr"] } }, "local")]] : [],
  ),
  hostRange: term("an address of a shared pool that the host's own routes lead to", (scope) =>
    [notOnSharedLink, outside(scope, "saddr", "direct")].flatMap((noDirectPath) =>
      within(scope, "saddr", "shared", noDirectPath, match("!=", reverseRoute, "0")),
    ),
  ),
  unmasqueraded: term("an address of a network without masquerading", (scope) =>
    within(scope, "saddr", "unmasqueraded"),
  ),
  // Another plugin's bridge may have addresses from Heddle. Its pool then counts as shared, unless it is a `bgp` pool.
  masqueraded: term(
    "a masqueraded address: of no shared pool, and of a `bgp` pool only on a shared link",
    (scope) =>
      [outside(scope, "saddr", "bgp"), onSharedLink].flatMap((isForeign) =>
        within(scope, "saddr", "masquerade", outside(scope, "saddr", "shared"), isForeign),
      ),
  ),
  tunnelled: term("a masqueraded address that the node routes into a tunnel", (scope) =>
    within(scope, "saddr", "masquerade", route("saddr", tunnelLinks)),
  ),
} as const;

export const to = {
  any: term("any", () => always),
  loopback: term("127.0.0.0/8", () => [[match("==", field("ip", "daddr"), prefix("127.0.0.0", 8))]]),
  icmpv6: term("ICMPv6", () => [[match("==", { meta: { key: "l4proto" } }, "ipv6-icmp")]]),
  ownPort: term("a tunnel or probe port of this node", () => [[udp("dport", "==", "@own_ports")]]),
  ownPortInPool: term("a tunnel or probe port at the node's pool address, except probes", (scope) => {
    const underlay = scope.underlay.filter((ip) => scope.sets.pools.some((pool) => cidrContains(pool, ip)));
    const notUnderlay = underlay.map((ip) => match("!=", field(scope.ip, "daddr"), ip));
    const noProbe = [udp("dport", "!=", probePorts.port), udp("sport", "!=", probePorts.sourcePort)];
    return both(
      [[udp("dport", "==", "@own_ports")]],
      noProbe.flatMap((port) => within(scope, "daddr", "pools", ...notUnderlay, port)),
    );
  }),
  nodePort: term("a tunnel or probe port of any node, at an address outside the pools", nodePort),
  balancedNodePort: term("a tunnel or probe port of any node, by a service address", (scope) =>
    [...scope.serviceRanges, ...scope.publicRanges].flatMap((range) =>
      both(nodePort(scope), [[match("==", originalDestination(scope), cidrElement(range))]]),
    ),
  ),
  probePort: term(`UDP port ${probePorts.port} on another node`, () => [
    [udp("dport", "==", probePorts.port), link("oifname", "!=", containerLinks)],
  ]),
  ownProbePort: term(`UDP port ${probePorts.port} of this node`, () => [
    [udp("dport", "==", probePorts.port), toThisNode],
  ]),
  probeAddress: term(`another node's probe address (${probeRange})`, ({ hasWireguard }) => {
    const isProbeAddress = match("==", field("ip", "daddr"), cidrElement(probeRange));
    return hasWireguard ? [[isProbeAddress, link("oifname", "==", `${wireguardPrefix}*`)]] : [];
  }),
  segment: term("the same segment", () => always),
  beyondSegment: term("the node, or anything beyond the segment", ({ stage, segment }) =>
    stage === "forward" && segment ? [[link("oifname", "!=", segment.bridge)]] : always,
  ),
  internal: term("an `internal` network, except replies", (scope) =>
    within(scope, "daddr", "internal", opensConnection),
  ),
  notInternal: term("anything but an `internal` network", (scope) => [[outside(scope, "daddr", "internal")]]),
  container: earlyTerm("a container", (scope) => both(staysInFabric(), within(scope, "daddr", "pools"))),
  encrypted: term("an encrypted network", (scope) =>
    both(within(scope, "daddr", "encrypted"), staysInFabric()),
  ),
  // At the node's pool address, Docker may publish a port of a container outside the pools.
  outside: earlyTerm("another host outside the pools, except replies", (scope) => [
    [
      match("in", { ct: { key: "state" } }, "new"),
      outside(scope, "daddr", "pools"),
      match("!=", originalDestination(scope), `@pools${scope.family}`),
    ],
  ]),
  tunnel: earlyTerm("a tunnel", () => [[link("oifname", "==", tunnelLinks)]]),
  unusedAnnounced: term("an unused address in a block that the node announces", () => always),
  directPath: term("an `auto` or `direct` network, on a shared link", (scope) =>
    within(scope, "daddr", "direct", onSharedLink),
  ),
  bgpNetwork: term("a `bgp` network", (scope) => within(scope, "daddr", "bgp")),
  masqueradedClient: term("the client of a connection that this node masquerades", () => [
    [match("==", { ct: { key: "direction" } }, "reply"), match("in", { ct: { key: "status" } }, "snat")],
  ]),
  publishedPort: term("a published port", (scope) => {
    const translated = match("in", { ct: { key: "status" } }, "dnat");
    const noService = scope.serviceRanges.map((range) =>
      match("!=", originalDestination(scope), cidrElement(range)),
    );
    return [[translated, ...noService, outside(scope, "daddr", "internal"), route("daddr", containerLinks)]];
  }),
  routedContainer: term("a container", (scope) => [
    ...within(scope, "daddr", "pools", route("daddr", containerLinks)),
    ...within(scope, "daddr", "pools", route("daddr", tunnelLinks)),
    ...both(within(scope, "daddr", "direct"), within(scope, "daddr", "unshared", isRouted)),
  ]),
  node: term("the node, except replies", () => [[opensConnection, toThisNode]]),
  nodeExceptProbes: term("the node, except probes", () => [
    [match("!=", { meta: { key: "l4proto" } }, "udp")],
    [udp("dport", "!=", probePorts.port)],
  ]),
} as const;

/** Returns the alternatives that satisfy one of each side. */
export function both(left: Alternatives, right: Alternatives): Alternatives {
  return left.flatMap((first) => right.map((second) => [...first, ...second]));
}

function term(text: string, matches: Term["matches"]): Term {
  return { text, matches };
}

function earlyTerm(text: string, matches: Term["matches"]): Term {
  return { text, matches, isEarly: true };
}

/** In a pool the source is not masqueraded, so the receiving node can decide. Nested overlays work there. */
function nodePort(scope: SourceScope): Alternatives {
  const leaves = [link("oifname", "!=", containerLinks), link("oifname", "!=", tunnelLinks), opensConnection];
  const endpoint = { concat: [field(scope.ip, "daddr"), field("udp", "dport")] };
  const atEndpoint = [match("==", endpoint, `@node_endpoints${scope.family}`), ...leaves];
  return [
    [udp("dport", "==", "@node_ports"), outside(scope, "daddr", "unshared"), ...leaves],
    ...(scope.endpoints.length > 0 ? [atEndpoint] : []),
  ];
}

function originalDestination({ ip }: SourceScope): NftObject {
  return { ct: { key: `${ip} daddr`, dir: "original" } };
}

/** Excludes what the host forwards for other reasons, such as the frames of its own bridges. */
function staysInFabric(): Alternatives {
  return [containerLinks, tunnelLinks].map((name) => [link("oifname", "==", name)]);
}

function within(scope: SourceScope, side: Side, set: PoolSet, ...more: readonly NftObject[]): Alternatives {
  if (scope.sets[set].length === 0) return [];
  return [[match("==", field(scope.ip, side), `@${set}${scope.family}`), ...more]];
}

function outside({ ip, family }: SourceScope, side: Side, set: PoolSet): NftObject {
  return match("!=", field(ip, side), `@${set}${family}`);
}

/** Matches the link to which the node routes that address. */
function route(side: Side, name: string, op: "==" | "!=" = "=="): NftObject {
  return match(op, { fib: { result: "oifname", flags: [side] } }, name);
}

function udp(port: "sport" | "dport", op: "==" | "!=", value: number | string): NftObject {
  return match(op, field("udp", port), value);
}
