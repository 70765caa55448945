/**
 * The routes and policy rules of a node's routing. Pure.
 *
 *   to TRANSIT               lookup plain      the probes, and a gateway's replies to hosts
 *   with the mark            lookup replies    a gateway's replies, which must return through a tunnel
 *   iif lo to RANGE          lookup hosts      has only the captured parts of the range
 *   from POOL to RANGE       lookup plain, or encrypted
 *
 * The last two skip marked packets, so replies to clients in the range, and flows older than the route, leave as they did
 * without it. The rules choose by
 * source, so the range may contain the node itself and the endpoints of its tunnels. Below each gateway's route lies an
 * unreachable one, so no packet falls through to the host's own routes, even while nftables is empty.
 */
import { type Cidr, cidrFamily, type Family, rangeWithout } from "../../../base/addr/index.ts";
import type { Rule } from "../../../kernel/index.ts";
import {
  type Carrier,
  extensionTables,
  type NodeDesired,
  extensionRulePriority as priorities,
  routeProtocol as protocol,
  type RemoteNode,
  type TableEntry,
} from "../../../overlay/index.ts";
import { hasTunnels } from "../route.ts";
import { transitRanges } from "../transit-addresses.ts";
import { replyMark } from "./marks.ts";
import { type NodeRoute, type Routing, usesTunnel } from "./routing.ts";

const {
  plainTable: plain,
  encryptedTable: encrypted,
  hostsTable: hosts,
  repliesTable: replies,
} = extensionTables;
const metrics = { gateway: 100, unreachable: 200 } as const;
const unmarked = { fwmark: 0, fwmask: replyMark } as const;

/** Returns the entries that lead the prefix to a node, in a table. */
type Carry = (node: string | undefined, prefix: Cidr, table: number) => TableEntry[];

export function kernelEntries(routing: Routing, desired: NodeDesired, carrier: Carrier): TableEntry[] {
  const carry = throughTunnels(routing, desired, carrier);
  const families = new Set<Family>([4, ...routing.routes.map(({ range }) => cidrFamily(range))]);
  return [
    ...[...families].flatMap((family) => [
      unreachable(transitRanges[family], plain),
      rule(family, priorities.transit, plain, { to: transitRanges[family] }),
    ]),
    ...routing.partners.flatMap(({ name, addresses }) =>
      addresses.flatMap((each) => carry(name, each, plain)),
    ),
    ...routing.routes.flatMap((route) => [
      ...(route.role === "exit" ? exitEntries(route, desired, carry) : []),
      ...(usesTunnel(route) ? clientEntries(route, carry) : []),
    ]),
  ];
}

function clientEntries(route: NodeRoute, carry: Carry): TableEntry[] {
  const { range: to, gateway, captured } = route;
  const family = cidrFamily(to);
  const tableOf = (source: Cidr) => (route.encrypted.includes(source) ? encrypted : plain);
  const sources = [
    ...route.pools,
    ...(route.role === "relay" && route.hosts.length > 0 ? [transitRanges[family]] : []),
  ];
  return [
    ...[...new Set(sources.map(tableOf))].flatMap((table) => [
      unreachable(to, table),
      ...carry(gateway, to, table),
    ]),
    ...rangeWithout(to, route.held).flatMap((part) =>
      sources.map((from) => rule(family, priorities.pools, tableOf(from), { from, to: part, ...unmarked })),
    ),
    // An unreachable route would make rp_filter drop the connections from the range, so packet-filter.ts refuses instead.
    ...captured.flatMap((part) => carry(gateway, part, hosts)),
    ...(captured.length > 0
      ? [rule(family, priorities.hosts, hosts, { inLink: "lo", to, ...unmarked })]
      : []),
  ];
}

/** On a direct path, the firewalls of both nodes would take a reply for a packet between two other machines. */
function exitEntries(
  { range, directNetworks }: NodeRoute,
  { remotes }: NodeDesired,
  carry: Carry,
): TableEntry[] {
  if (directNetworks.length === 0) return [];
  const family = cidrFamily(range);
  return [
    rule(family, priorities.replies, replies, { fwmark: replyMark, fwmask: replyMark }),
    ...remotes.flatMap(({ name, prefixes }) =>
      prefixes
        .filter(({ network, cidr }) => directNetworks.includes(network) && cidrFamily(cidr) === family)
        .flatMap(({ cidr }) => carry(name, cidr, replies)),
    ),
  ];
}

/** A prefix takes the tunnel that a block of the node would take. */
function throughTunnels(routing: Routing, { networks, remotes, self }: NodeDesired, carrier: Carrier): Carry {
  const network = networks.find(hasTunnels);
  // Without the mesh, only the nodes with blocks are remotes.
  const blockless = routing.isOneSite && !self.wireguard ? routing.partners : [];
  const nodes = new Map<string | undefined, RemoteNode>([
    ...blockless.map((partner) => [partner.name, { ...partner, prefixes: [] }] as const),
    ...remotes.map((remote) => [remote.name, remote] as const),
  ]);
  return (node, prefix, table) => {
    const remote = nodes.get(node);
    if (!remote || !network) return [];
    const backend = table === encrypted ? "wireguard" : "vxlan";
    return carrier({ ...network, backend }, remote, prefix).map((entry) =>
      entry.kind === "route"
        ? { ...entry, route: { ...entry.route, table, metric: metrics.gateway } }
        : entry,
    );
  };
}

function unreachable(to: Cidr, table: number): TableEntry {
  return { kind: "route", route: { to, type: "unreachable", protocol, table, metric: metrics.unreachable } };
}

function rule(family: Family, priority: number, table: number, matches: Partial<Rule>): TableEntry {
  return { kind: "rule", rule: { family, priority, ...matches, table, protocol } };
}
