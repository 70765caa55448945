/**
 * Decides which learned routes reach the kernel. Pure.
 *
 * Linux prefers the longest prefix whatever its metric, so a metric alone does not protect the host's routes. A learned
 * route is therefore installed only if it takes nothing from them, except from the default route. Even that one keeps
 * the servers and the peers: without them, the node could not learn that a wrong route or its peer was removed.
 */
import {
  type Cidr,
  cidrContains,
  cidrContainsCidr,
  cidrFamily,
  cidrPrefix,
  type Family,
  familyBits,
  familyOf,
  hostCidr,
  type Ip,
  outermostCidrs,
} from "../base/addr/index.ts";

export interface Precedence {
  /** Destinations of the host's own routes in `main`: its links, its default routes, and ranges that it rejects. */
  readonly hostRoutes: readonly Cidr[];
  /** The same for tables that are consulted after `main`. Even a wider learned route would take their traffic. */
  readonly laterRoutes: readonly Cidr[];
  /** Blocks of this node. Another node can hold only single addresses of them. */
  readonly ownBlocks: readonly Cidr[];
  /** Addresses of the servers and of the routers that are peers. */
  readonly essential: readonly Ip[];
  /** Pools of networks with the backend `bgp`. Their blocks override a host route that contains the whole pool. */
  readonly pools: readonly Cidr[];
}

/** Returns the condition for installing a learned route, in BIRD's filter language. */
export function installCondition(family: Family, precedence: Precedence): string {
  const { hostRoutes, laterRoutes, ownBlocks, essential, pools } = precedence;
  const bits = familyBits(family);
  const isOfFamily = (cidr: Cidr) => cidrFamily(cidr) === family;
  const routes = hostRoutes.filter(isOfFamily);
  const ranges = routes.filter((route) => cidrPrefix(route) > 0);
  const behindDefault = essential.filter(
    (ip) => familyOf(ip) === family && !ranges.some((range) => cidrContains(range, ip)),
  );
  const later = laterRoutes.filter(isOfFamily);
  const laterRanges = later.filter((route) => cidrPrefix(route) > 0);
  const hasDefault = ranges.length < routes.length || laterRanges.length < later.length;
  const covering = hasDefault ? behindDefault.map((ip) => `${hostCidr(ip)}{1,${bits}}`) : [];
  // No route is more specific than one to a single address, and such routes come and go with containers.
  const subnets = ranges.filter((range) => cidrPrefix(range) < bits);
  const inPools = [...subnets, ...laterRanges].filter((range) =>
    pools.some((pool) => pool !== range && cidrContainsCidr(pool, range)),
  );
  const overlapping = outermostCidrs(laterRanges).map((range) => `${range}{1,${bits}}`);
  const overridesHost = matches([...within(subnets), ...covering, ...overlapping]);
  const splitsBlock = matches(
    ownBlocks
      .filter((block) => isOfFamily(block) && cidrPrefix(block) < bits - 1)
      .map((block) => `${block}{${cidrPrefix(block) + 1},${bits - 1}}`),
  );
  const isBlock = `${matches(within(pools.filter(isOfFamily)))} && !${matches(within(inPools))}`;
  return `dest = RTD_UNICAST && !${splitsBlock} && (!${overridesHost} || (${isBlock}))`;
}

function within(ranges: readonly Cidr[]): readonly string[] {
  return outermostCidrs(ranges).map((range) => `${range}+`);
}

function matches(patterns: readonly string[]): string {
  return patterns.length === 0 ? "(false)" : `(net ~ [ ${[...new Set(patterns)].sort().join(", ")} ])`;
}
