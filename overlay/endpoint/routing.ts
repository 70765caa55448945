/**
 * Decides how a container with several interfaces chooses between them. The result is data, decided once at the
 * attachment and kept.
 *
 * A container's only interface has the default route. A further interface leaves the existing default route
 * alone, whoever created it. It gets routes to its own network's pools, and a default route of lower priority,
 * which takes over when the others are gone. Each further interface also has its own table and rules, so that
 * replies leave by the interface on which the request arrived: a node drops a source address on any other veth.
 *
 * An interface that must have the default route (`always`) gets two more specific routes, each for half of the
 * address space. The first interface's default route stays unchanged and applies again as soon as this
 * interface is gone. The other interfaces' addresses then get their own rules, too.
 */
import {
  type Cidr,
  cidrFamily,
  type Family,
  familyOf,
  hostCidr,
  type Ip,
  parseCidr,
} from "../../base/addr/index.ts";
import {
  type Address,
  type Kernel,
  type Link,
  mainTable,
  type Route,
  type Rule,
  scopeUniverse,
} from "../../kernel/index.ts";
import { gatewayOf } from "../entry/ownership.ts";
import { metricOf, type RouteEntry } from "../entry/table-entry.ts";

/** Whether an interface gets the container's default route; `first`: only if there is none yet. */
export type DefaultRoute = "first" | "always" | "never";

export interface ContainerRouting {
  /** In the order in which the kernel accepts them. */
  readonly routes: readonly RouteEntry[];
  readonly rules: readonly Rule[];
}

export interface RoutingRequest {
  readonly ifname: string;
  readonly addresses: readonly Ip[];
  readonly defaultRoute?: DefaultRoute;
  /** Pools of the interface's network. */
  readonly pools?: readonly Cidr[];
}

/** State of a container's other interfaces. */
export interface ContainerState {
  readonly links: readonly Link[];
  readonly addresses: readonly Address[];
  readonly routes: readonly Route[];
  readonly rules: readonly Rule[];
}

export const anywhere = { 4: parseCidr("0.0.0.0/0"), 6: parseCidr("::/0") } as const;
const halves = {
  4: [parseCidr("0.0.0.0/1"), parseCidr("128.0.0.0/1")],
  6: [parseCidr("::/1"), parseCidr("8000::/1")],
} as const;

/** rtm_protocol "boot": routes inside the container belong to the container. */
const bootProtocol = 3;
/** Tables and priorities of rules, one for each interface that has some. */
const firstTable = 7200;
/** Metric of the two half routes; later interfaces get lower values. */
const halvesMetric = 1000;

/** The routing of a container's only interface. */
export function soleRouting({ ifname, addresses }: RoutingRequest): ContainerRouting {
  return { routes: familiesOf(addresses).flatMap((family) => defaultRoutes(ifname, family)), rules: [] };
}

/** Reads the container's state and plans its routing. Costs one dump for a container without another interface. */
export async function decideRouting(container: Kernel, request: RoutingRequest): Promise<ContainerRouting> {
  const links = (await container.links()).filter(({ name }) => name !== "lo" && name !== request.ifname);
  if (links.length === 0 && request.defaultRoute !== "never") return soleRouting(request);
  const [addresses, routes, ...rules] = await Promise.all([
    container.addresses(),
    container.routes(),
    container.rules(4),
    container.rules(6),
  ]);
  return planRouting(request, { links, addresses, routes, rules: rules.flat() });
}

function planRouting(request: RoutingRequest, state: ContainerState): ContainerRouting {
  const others = new Set(state.links.map(({ index }) => index));
  const routes = state.routes.filter(
    ({ table, linkIndex }) => table === mainTable && linkIndex !== undefined && others.has(linkIndex),
  );
  const tables = freeTables(state);
  const planned = familiesOf(request.addresses).map((family): ContainerRouting => {
    const hasDefault = routes.some(({ to }) => to === anywhere[family]);
    if (!hasDefault && request.defaultRoute !== "never")
      return { routes: defaultRoutes(request.ifname, family), rules: [] };
    const own = furtherInterface(request, family, routes, tables.next().value);
    if (request.defaultRoute !== "always") return own;
    const kept = replyRoutes(family, { ...state, routes }, tables);
    return { routes: [...own.routes, ...kept.routes], rules: [...own.rules, ...kept.rules] };
  });
  return {
    routes: planned.flatMap((each) => each.routes),
    rules: planned.flatMap((each) => each.rules),
  };
}

function furtherInterface(
  { ifname, addresses, defaultRoute, pools = [] }: RoutingRequest,
  family: Family,
  others: readonly Route[],
  table: number,
): ContainerRouting {
  const behind = (to: Cidr): { readonly metric?: number } => {
    const metrics = others.filter((route) => route.to === to).map(metricOf);
    return metrics.length === 0 ? {} : { metric: Math.max(...metrics) + 1 };
  };
  const before = (to: Cidr) => {
    const metrics = others.filter((route) => route.to === to).map(metricOf);
    return { metric: Math.min(halvesMetric, ...metrics) - 1 };
  };
  const own = pools.filter((cidr) => cidrFamily(cidr) === family);
  const everything = anywhere[family];
  return {
    routes: [
      ...(family === 4 ? [toGateway(ifname, behind(hostCidr(gatewayOf(4))))] : []),
      ...own.map((to) => byGateway(ifname, to, behind(to))),
      ...(defaultRoute === "always" ? halves[family].map((to) => byGateway(ifname, to, before(to))) : []),
      ...(defaultRoute === "first" || defaultRoute === undefined
        ? [byGateway(ifname, everything, behind(everything))]
        : []),
      byGateway(ifname, everything, { table }),
    ],
    rules: addresses.filter((ip) => familyOf(ip) === family).map((ip) => sourceRule(ip, table)),
  };
}

/** Copies the other interfaces' default routes, for replies from their addresses. */
function replyRoutes(
  family: Family,
  { links, addresses, routes, rules }: ContainerState,
  tables: Iterator<number, never>,
): ContainerRouting {
  const kept = links.flatMap(({ index, name }) => {
    const route = routes.find(({ linkIndex, to }) => linkIndex === index && to === anywhere[family]);
    const ips = addresses
      .filter(
        ({ linkIndex, ip, scope }) =>
          linkIndex === index && scope === scopeUniverse && familyOf(ip) === family,
      )
      .map(({ ip }) => ip)
      .filter((ip) => !rules.some(({ from, table }) => from === hostCidr(ip) && table !== mainTable));
    if (!route || ips.length === 0) return [];
    const table = tables.next().value;
    const { linkIndex: _, metric: _metric, ...copied } = route;
    return [{ route: { ...copied, link: name, table }, rules: ips.map((ip) => sourceRule(ip, table)) }];
  });
  return { routes: kept.map(({ route }) => route), rules: kept.flatMap(({ rules: made }) => made) };
}

function defaultRoutes(ifname: string, family: Family): RouteEntry[] {
  const byDefault = byGateway(ifname, anywhere[family]);
  return family === 4 ? [toGateway(ifname), byDefault] : [byDefault];
}

function toGateway(link: string, more: { readonly metric?: number } = {}): RouteEntry {
  return {
    type: "unicast",
    table: mainTable,
    to: hostCidr(gatewayOf(4)),
    link,
    protocol: bootProtocol,
    ...more,
  };
}

function byGateway(
  link: string,
  to: Cidr,
  more: { readonly metric?: number; readonly table?: number } = {},
): RouteEntry {
  const family = cidrFamily(to);
  const onlink = family === 4 ? { onlink: true } : {};
  const via = gatewayOf(family);
  return { type: "unicast", table: mainTable, to, link, via, protocol: bootProtocol, ...onlink, ...more };
}

function sourceRule(ip: Ip, table: number): Rule {
  return { family: familyOf(ip), priority: table, from: hostCidr(ip), table, protocol: bootProtocol };
}

function* freeTables({ routes, rules }: ContainerState): Generator<number, never> {
  const taken = new Set([...routes, ...rules].map(({ table }) => table));
  for (let table = firstTable; ; table++) if (!taken.has(table)) yield table;
}

function familiesOf(addresses: readonly Ip[]): readonly Family[] {
  return [...new Set(addresses.map(familyOf))];
}
