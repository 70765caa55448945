/**
 * Parts of the fabric's pools that this host uses without the fabric. A host that joins later may already have a route,
 * an interface, a name server or a client there. The host's own use takes precedence:
 *
 * - No route of the fabric covers these ranges. Containers of other nodes in them cannot be reached from this host.
 * - Unassigned addresses of the pool are not refused on this host, because that would cut off the rest of the range.
 *
 * Pure; the addresses of the host's connections come from used-ranges.ts.
 */
import {
  type Cidr,
  cidrContains,
  cidrContainsCidr,
  cidrFirst,
  cidrOverlaps,
  cidrPrefix,
} from "../../base/addr/index.ts";
import { isLearned } from "../../bgp/index.ts";
import { isDefaultRoute, type UsedRange } from "../../ipam/index.ts";
import type { Link, Route } from "../../kernel/index.ts";
import { isOurs, type NodeDesired, routeProtocol } from "../../overlay/index.ts";

export interface SharedRange extends UsedRange {
  readonly pool: Cidr;
  readonly network: string;
}

/** A network, or the ranges of service addresses. */
export interface NamedPools {
  readonly name: string;
  readonly pools: readonly { readonly cidr: Cidr }[];
}

/** Name of the ranges of service addresses; no network can have it. */
export const serviceRangesName = "service addresses";

export interface HostUse {
  /** Routes of all tables. */
  readonly routes: readonly Route[];
  readonly links: readonly Link[];
  /** Current and earlier peers of the host outside of the fabric. */
  readonly addresses: readonly UsedRange[];
}

export function sharedRanges(networks: Iterable<NamedPools>, host: HostUse): readonly SharedRange[] {
  const used = [...foreignRoutes(host), ...host.addresses];
  return [...networks].flatMap(({ name, pools }) =>
    pools.flatMap(({ cidr: pool }) =>
      used.filter(({ cidr }) => cidrOverlaps(cidr, pool)).map((range) => ({ ...range, pool, network: name })),
    ),
  );
}

/** Returns the ranges of routes and addresses that are not Heddle's. Routes that reject packets do not count. */
function foreignRoutes({ routes, links }: HostUse): readonly UsedRange[] {
  const own = new Set(links.filter(isOurs).map(({ index }) => index));
  const names = new Map(links.map(({ index, name }) => [index, name]));
  const found = new Map<Cidr, UsedRange>();
  for (const route of routes) {
    const { to, type, linkIndex = 0 } = route;
    if (isOwnRoute(route) || own.has(linkIndex) || isDefaultRoute(to) || found.has(to)) continue;
    if (type === "local")
      found.set(to, { cidr: to, kind: "address", use: `this host's address ${cidrFirst(to)}` });
    else if (type === "unicast")
      found.set(to, {
        cidr: to,
        kind: "route",
        use: `the route to ${to} by ${names.get(linkIndex) ?? "a gateway"}`,
      });
  }
  return [...found.values()];
}

/** Returns true when the fabric has the route to the address, so the peer is a container. */
export function isOfFabric(address: Cidr, routes: readonly Route[]): boolean {
  let best: Route | undefined;
  for (const route of routes)
    if (cidrContains(route.to, cidrFirst(address)) && (!best || cidrPrefix(route.to) > cidrPrefix(best.to)))
      best = route;
  return best !== undefined && isOwnRoute(best) && best.type !== "unreachable" && !isDefaultRoute(best.to);
}

/** Blocks of a network with the backend `bgp` are routes that Heddle's BIRD has learned. */
function isOwnRoute(route: Route): boolean {
  return route.protocol === routeProtocol || isLearned(route);
}

/**
 * Returns true for ranges that take precedence over containers of other nodes. A route around the whole pool, such as
 * that of a VPN, does not. Neither does a connection, which may remain from a deleted container.
 */
export function isInside({ cidr, pool, kind }: SharedRange): boolean {
  return kind !== "peer" && (cidr === pool || !cidrContainsCidr(cidr, pool));
}

/** Returns the desired state without routes that cover ranges used by the host. */
export function yieldTo(shared: readonly SharedRange[], desired: NodeDesired): NodeDesired {
  if (shared.length === 0) return desired;
  const inside = shared.filter(isInside);
  const isFree = (prefix: Cidr) => !inside.some(({ cidr }) => cidrOverlaps(cidr, prefix));
  const remotes = desired.remotes.map((remote) => ({
    ...remote,
    prefixes: remote.prefixes.filter(({ cidr }) => isFree(cidr)),
  }));
  return { ...desired, remotes, sharedPools: [...new Set(shared.map(({ pool }) => pool))] };
}
