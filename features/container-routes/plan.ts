/**
 * Plans the routes that lead a container into the fabric while another program's interface has its default route. That route ends
 * on a bridge of the host, which separate networks refuse (overlay/nft/separation.ts). They also lead it to the range of a route
 * (features/routes/) that admits one of its networks, but not that of its default route. Pure.
 *
 * The routes have a table of their own, because Docker refuses to connect a container to a network whose addresses lie within
 * a route of the main table. The rules let this table replace only the default route, and only for packets that do not come
 * from an address of the default route's interface. So replies to published ports of the bridge, and open
 * connections, keep their way.
 */
import { isDeepStrictEqual } from "node:util";
import {
  type Cidr,
  cidrContains,
  cidrFamily,
  cidrPrefix,
  type Family,
  familyOf,
  hostCidr,
} from "../../base/addr/index.ts";
import { reaches } from "../../base/reach/index.ts";
import {
  type Address,
  type KernelOperation,
  mainTable,
  type Route,
  type Rule,
  scopeUniverse,
} from "../../kernel/index.ts";
import type { AttachedEndpoint, FabricNetwork, NodeDesired } from "../../overlay/index.ts";

export type FabricRanges = Pick<NodeDesired, "networks" | "serviceRanges" | "routedRanges">;
export type Interface = Pick<AttachedEndpoint, "addresses" | "gateways" | "handover">;

/** The entries of one family in the container's namespace. */
export interface Observed {
  readonly family: Family;
  readonly addresses: readonly Address[];
  readonly routes: readonly Route[];
  readonly rules: readonly Rule[];
}

const fabricTable = 7199;
/** After the rules of further interfaces, which begin at 7200. */
const priorities = { replies: 7997, specific: 7998, fabric: 7999 } as const;
/** rtm_protocol "boot": routes inside the container belong to the container. */
const protocol = 3;

export function planRoutes(
  fabric: FabricRanges,
  interfaces: readonly Interface[],
  observed: Observed,
): readonly KernelOperation[] {
  const { family } = observed;
  const exits = exitsOf(fabric, interfaces, observed);
  // Without an address of these interfaces, the namespace may be that of another process by now.
  if (exits.length === 0) return [];
  const defaultLink = defaultLinkOf(observed);
  // Docker gives no default route for a family that its chosen network lacks. With CNI, its absence is the user's choice.
  const isForeign =
    defaultLink === undefined
      ? interfaces.some(({ handover }) => handover)
      : !exits.some(({ link }) => link === defaultLink);
  const toRanges = admissionsOf(fabric, exits).flatMap(({ range, admitted }) =>
    admitted.some(({ link }) => link === defaultLink) ? [] : [[range, admitted[0]] as const],
  );
  const routes = [...(isForeign ? waysOf(fabric, exits) : []), ...toRanges].flatMap(([to, { link, via }]) =>
    cidrFamily(to) === family ? { to, link, via } : [],
  );
  const sources = observed.addresses.filter(
    ({ ip, linkIndex, scope }) =>
      linkIndex === defaultLink && scope === scopeUniverse && familyOf(ip) === family,
  );
  const toMain = { family, table: mainTable, protocol };
  const rules: readonly Rule[] =
    routes.length === 0
      ? []
      : [
          ...sources.map(({ ip }) => ({ ...toMain, priority: priorities.replies, from: hostCidr(ip) })),
          { ...toMain, priority: priorities.specific, suppressPrefix: 1 },
          { family, priority: priorities.fabric, table: fabricTable, protocol },
        ];
  const current = {
    routes: observed.routes.flatMap(({ to, linkIndex: link, via, table }) =>
      table === fabricTable && link !== undefined && via ? { to, link, via } : [],
    ),
    rules: observed.rules.filter(({ priority }) => Object.values<number>(priorities).includes(priority)),
  };
  const shared = {
    type: "unicast",
    table: fabricTable,
    protocol,
    ...(family === 4 && { onlink: true }),
  } as const;
  // Docker has added these for the container's first connections.
  const ranges = interfaces.flatMap(({ handover }) => handover?.ranges ?? []);
  const handedOver = observed.routes.flatMap(({ to, table, linkIndex, protocol }) => {
    const exit = table === mainTable && ranges.includes(to) && exits.find(({ link }) => link === linkIndex);
    return exit ? ({ type: "unicast", table, to, link: exit.link, via: exit.via, protocol } as const) : [];
  });
  return [
    ...without(current.rules, rules).map((rule) => ({ op: "rule.delete", rule }) as const),
    ...without(current.routes, routes).map(
      (way) => ({ op: "route.delete", route: { ...shared, ...way } }) as const,
    ),
    ...without(routes, current.routes).map(
      (way) => ({ op: "route.put", route: { ...shared, ...way } }) as const,
    ),
    ...without(rules, current.rules).map((rule) => ({ op: "rule.put", rule }) as const),
    ...handedOver.map((route) => ({ op: "route.delete", route }) as const),
  ];
}

/** Returns the routed ranges of the family that the container may use, each with the interfaces that may lead there. */
export function routedWays(
  fabric: FabricRanges,
  interfaces: readonly Interface[],
  observed: Pick<Observed, "family" | "addresses">,
) {
  return admissionsOf(fabric, exitsOf(fabric, interfaces, observed));
}

function admissionsOf({ routedRanges = [] }: FabricRanges, exits: ReturnType<typeof exitsOf>) {
  return routedRanges.flatMap(({ range, pools }) => {
    const [first, ...rest] = exits.filter(({ ip }) => pools.some((pool) => cidrContains(pool, ip)));
    return first ? { range, admitted: [first, ...rest] as const } : [];
  });
}

/** Returns the container's interfaces in the fabric, by the names of their networks. */
function exitsOf(
  { networks }: FabricRanges,
  interfaces: readonly Interface[],
  { family, addresses }: Pick<Observed, "family" | "addresses">,
) {
  return interfaces
    .flatMap((each) => {
      const own = addresses.find(({ ip }) => familyOf(ip) === family && each.addresses.includes(ip));
      const via = each.gateways.find((ip) => familyOf(ip) === family);
      const network = own && networks.find(({ pools }) => pools.some((pool) => cidrContains(pool, own.ip)));
      return own && via && network ? { network, ip: own.ip, link: own.linkIndex, via } : [];
    })
    .toSorted((a, b) => (a.network.name < b.network.name ? -1 : 1));
}

/** Two routes for the halves of the address space take precedence (overlay/endpoint/routing.ts). */
function defaultLinkOf({ routes }: Observed): number | undefined {
  const metricOf = ({ to, metric }: Route) => metric ?? (cidrFamily(to) === 6 ? 1024 : 0);
  return routes
    .filter((route) => route.table === mainTable && cidrPrefix(route.to) <= 1)
    .toSorted((a, b) => cidrPrefix(b.to) - cidrPrefix(a.to) || metricOf(a) - metricOf(b))[0]?.linkIndex;
}

/** A bridge still leads to the networks that are not separate, so their connections keep that way. */
function waysOf<Exit extends { readonly network: FabricNetwork }>(
  { networks, serviceRanges = [] }: FabricRanges,
  exits: readonly Exit[],
): ReadonlyMap<Cidr, Exit> {
  const ways = new Map<Cidr, Exit>();
  const separate = networks.filter((network) => network.separate);
  for (const to of separate) {
    const exit =
      exits.find(({ network }) => network === to) ?? exits.find(({ network }) => reaches(network, to));
    if (exit) for (const pool of to.pools) ways.set(pool, exit);
  }
  const toServices = exits.find(
    ({ network }) => reaches(network, undefined) && separate.some((to) => reaches(network, to)),
  );
  if (toServices) for (const range of serviceRanges) ways.set(range, toServices);
  return ways;
}

function without<T>(all: readonly T[], others: readonly T[]): readonly T[] {
  return all.filter((one) => !others.some((other) => isDeepStrictEqual(one, other)));
}
