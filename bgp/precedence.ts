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
} from "../addr/index.ts";

export interface Precedence {
  /** Destinations of the host's own unicast routes, including its links and its default routes. */
  readonly hostRoutes: readonly Cidr[];
  /** Addresses of the servers and of the routers that are peers. */
  readonly essential: readonly Ip[];
  /** Pools of networks with the backend `bgp`. Their blocks override a host route that contains the whole pool. */
  readonly pools: readonly Cidr[];
}

/** Returns the condition for installing a learned route, in BIRD's filter language. */
export function installCondition(family: Family, { hostRoutes, essential, pools }: Precedence): string {
  const bits = familyBits(family);
  const isOfFamily = (cidr: Cidr) => cidrFamily(cidr) === family;
  const routes = hostRoutes.filter(isOfFamily);
  const ranges = routes.filter((route) => cidrPrefix(route) > 0);
  const behindDefault = essential.filter(
    (ip) => familyOf(ip) === family && !ranges.some((range) => cidrContains(range, ip)),
  );
  const hasDefault = ranges.length < routes.length;
  const covering = hasDefault ? behindDefault.map((ip) => `${hostCidr(ip)}{1,${bits}}`) : [];
  // No route is more specific than one to a single address, and such routes come and go with containers.
  const subnets = ranges.filter((range) => cidrPrefix(range) < bits);
  const inPools = subnets.filter((range) =>
    pools.some((pool) => pool !== range && cidrContainsCidr(pool, range)),
  );
  const overridesHost = matches([...within(subnets), ...covering]);
  const isBlock = `${matches(within(pools.filter(isOfFamily)))} && !${matches(within(inPools))}`;
  return `dest = RTD_UNICAST && (!${overridesHost} || (${isBlock}))`;
}

function within(ranges: readonly Cidr[]): readonly string[] {
  return outermostCidrs(ranges).map((range) => `${range}+`);
}

function matches(patterns: readonly string[]): string {
  return patterns.length === 0 ? "(false)" : `(net ~ [ ${[...new Set(patterns)].sort().join(", ")} ])`;
}
