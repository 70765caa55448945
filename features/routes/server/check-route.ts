/** Validates a route, for the single commands and for declarations. Pure. */

import { type Cidr, cidrFamily, cidrOverlaps, cidrPrefix, parseCidr } from "../../../base/addr/index.ts";
import { FabricError, messageOf } from "../../../base/errors/index.ts";
import { shellWord } from "../../../base/text/index.ts";
import { type NetworkRecord, reservedRanges } from "../../../ipam/index.ts";
import type { NodeRecord } from "../../../registry/index.ts";
import { routeLimits } from "../limits.ts";
import { hasTunnels, poolsFor, type RouteSpec, whyNoGateway } from "../route.ts";
import { transitRanges } from "../transit-addresses.ts";

export interface RouteInput {
  readonly range: string;
  readonly via: readonly string[];
  readonly networks?: readonly string[];
  readonly nodes?: boolean;
}

export type RoutedNetwork = Pick<NetworkRecord, "name" | "pools" | "backend" | "policy" | "deleting">;

/** The fabric as it will be with the route. */
export interface RouteSurroundings {
  readonly networks: readonly RoutedNetwork[];
  /** The other routes. */
  readonly routes: readonly RouteSpec[];
  /** The gateways that stay as they are. One that has left must not keep the operator from closing the route to a client. */
  readonly keptGateways: readonly string[];
  readonly serviceRanges: readonly Cidr[];
  readonly publicRanges: readonly Cidr[];
  node(name: string): NodeRecord | undefined;
}

/** A single address stands for its /32 or /128. @throws ROUTE_INVALID */
export function parseRange(text: string): Cidr {
  try {
    return parseCidr(text.includes("/") ? text : `${text}/${text.includes(":") ? 128 : 32}`);
  } catch (cause) {
    throw new FabricError("ROUTE_INVALID", `read the range of a route: ${messageOf(cause)}`, { cause });
  }
}

/** Returns the normal form of a route, as far as it is valid by itself. @throws ROUTE_INVALID */
export function defineRoute(input: RouteInput, nodeName: (nameOrId: string) => string): RouteSpec {
  const range = parseRange(input.range);
  const via = input.via.map(nodeName);
  const { networks = [], nodes = false } = input;
  if (cidrPrefix(range) === 0)
    throw invalid(range, "a default route cannot lead through a gateway", "name the ranges one by one");
  const reserved = [...reservedRanges, [transitRanges[6], "reserved for routes"] as const].find(([each]) =>
    cidrOverlaps(each, range),
  );
  if (reserved) throw invalid(range, `it overlaps ${reserved[0]}: ${reserved[1]}`, "choose another range");
  if (via.length === 0 || via.length > routeLimits.gatewaysMax)
    throw invalid(range, `it has ${via.length} gateways`, `name 1 to ${routeLimits.gatewaysMax} with --via`);
  const twice = via.find((name, index) => via.indexOf(name) < index);
  if (twice !== undefined)
    throw invalid(range, `gateway ${JSON.stringify(twice)} is named twice`, "omit one");
  if (networks.length === 0 && !nodes)
    throw invalid(range, "it admits nobody", "name a network with --network, or add --nodes");
  return { range, via, networks: [...new Set(networks)].toSorted(), nodes };
}

/** @throws ROUTE_INVALID, ROUTE_EXISTS, ROUTE_LIMIT */
export function checkRoute(route: RouteSpec, fabric: RouteSurroundings): void {
  const { range } = route;
  assertFree(range, fabric);
  for (const name of route.via.filter((each) => !fabric.keptGateways.includes(each))) {
    const why = whyNoGateway(fabric.node(name));
    if (why)
      throw invalid(range, `node ${JSON.stringify(name)} ${why}`, "choose another of `heddle node ls`");
  }
  for (const name of route.networks) assertAdmissible(range, name, fabric.networks);
  // Only such a network makes the nodes keep tunnels, and forward packets of this family.
  if (!fabric.networks.some((network) => hasTunnels(network) && poolsFor(range, network).length > 0))
    throw invalid(
      range,
      `no network with tunnels has an IPv${cidrFamily(range)} pool`,
      "create one with `heddle network create`",
    );
  assertWithinLimits(route, fabric.routes);
}

function assertFree(range: Cidr, { networks, routes, serviceRanges, publicRanges }: RouteSurroundings): void {
  const other = routes.find((each) => cidrOverlaps(each.range, range));
  if (other)
    throw new FabricError("ROUTE_EXISTS", `define route ${range}: it overlaps the route ${other.range}`, {
      fix: `change that one with \`heddle route update ${shellWord(other.range)}\`, or remove it`,
    });
  const [used, use] =
    [
      ...networks.flatMap(({ name, pools }) =>
        pools.map(({ cidr }) => [cidr, `a pool of network "${name}"`] as const),
      ),
      ...serviceRanges.map((cidr) => [cidr, "the range of service addresses"] as const),
      ...publicRanges.map((cidr) => [cidr, "a range of public addresses"] as const),
    ].find(([cidr]) => cidrOverlaps(cidr, range)) ?? [];
  if (used) throw invalid(range, `it overlaps ${used}, ${use}`, "choose a smaller range");
}

function assertAdmissible(range: Cidr, name: string, networks: readonly RoutedNetwork[]): void {
  const network = networks.find((each) => each.name === name && !each.deleting);
  const refuse = (why: string, fix: string) => invalid(range, `network ${JSON.stringify(name)} ${why}`, fix);
  if (!network) throw refuse("does not exist", "choose one of `heddle network ls`");
  if (network.policy === "internal")
    throw refuse("is internal, so it reaches nothing outside", "choose another network");
  if (!hasTunnels(network))
    throw refuse(
      `has the backend ${network.backend}, which has no tunnel to a gateway`,
      "choose a network with the backend auto, vxlan or wireguard",
    );
  if (poolsFor(range, network).length === 0)
    throw refuse(`has no IPv${cidrFamily(range)} pool`, "add one with `heddle network update`");
}

function assertWithinLimits(route: RouteSpec, others: readonly RouteSpec[]): void {
  const all = [route, ...others];
  const counts = [
    ["routesMax", "routes", all.length],
    ["admissionsMax", "admitted networks", all.flatMap(({ networks }) => networks).length],
  ] as const;
  for (const [limit, what, number] of counts)
    if (number > routeLimits[limit])
      throw new FabricError(
        "ROUTE_LIMIT",
        `define route ${route.range}: the fabric would have more than ${routeLimits[limit]} ${what}`,
        { fix: "join neighbouring ranges, or remove a route", details: { limit, value: routeLimits[limit] } },
      );
}

function invalid(range: Cidr, why: string, fix: string): FabricError {
  return new FabricError("ROUTE_INVALID", `define route ${range}: ${why}`, { fix });
}
