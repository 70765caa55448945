/**
 * Chooses, per family, how a node keeps packets between pool addresses inside the fabric. Pure.
 *
 * A packet from a pool to an unassigned pool address must get "unreachable"; the default route would take it out of the
 * fabric. An unreachable route per pool in the main table would also cut the host off from its clients in that range.
 * So the source must count, which leaves two ways:
 *
 * - `filter`: nftables refuses such packets when their next hop is a gateway of the host (nft/unassigned.ts).
 * - `rules`: policy rules hide the host's routes from them (plan/pool-entries.ts). Any rule slows all route look-ups of
 *   its family until the host reboots, so only hosts on which the next hop proves nothing get them.
 */
import {
  type Cidr,
  cidrContainsCidr,
  cidrFamily,
  type Family,
  familyOf,
  type Ip,
} from "../base/addr/index.ts";
import type { Route } from "../kernel/index.ts";
import { backendOf, encryptedPools } from "./backends/index.ts";
import type { NodeDesired } from "./desired.ts";
import type { TablesObserved } from "./observed/observed.ts";

export type PoolGuard = { readonly family: Family; readonly pools: readonly Cidr[] } & (
  | { readonly kind: "filter"; readonly gateways: readonly Ip[] }
  | { readonly kind: "rules" }
);

/** Each gateway costs every forwarded packet one comparison. */
const filteredGatewaysMax = 4;

type Desired = Pick<NodeDesired, "networks" | "remotes" | "sharedPools">;
type Observed = Pick<TablesObserved, "hostRouting">;

export function poolGuards(desired: Desired, observed: Observed): PoolGuard[] {
  const shared = new Set(desired.sharedPools);
  const pools = desired.networks.flatMap((network) => network.pools).filter((pool) => !shared.has(pool));
  return [...Map.groupBy(pools, cidrFamily)].map(
    ([family, ofFamily]) =>
      filterOf(family, ofFamily, desired, observed) ?? { kind: "rules", family, pools: ofFamily },
  );
}

/** Undefined if the host needs rules. */
function filterOf(
  family: Family,
  pools: readonly Cidr[],
  { networks, remotes }: Desired,
  { hostRouting }: Observed,
): PoolGuard | undefined {
  // The rules of others may lead to tables that Heddle does not read, and take the packets of containers there.
  if (hostRouting.familiesWithRules.includes(family)) return undefined;
  // Learned routes often share the default route's gateway. Encrypted networks have rules anyway.
  const learned = networks.flatMap((network) => (backendOf(network)?.usesBgp ? network.pools : []));
  if ([...learned, ...encryptedPools(networks)].some((pool) => cidrFamily(pool) === family)) return undefined;
  const routes = hostRouting.routes.filter(({ to }) => cidrFamily(to) === family);
  const around = routes.filter(({ to }) => pools.some((pool) => to !== pool && cidrContainsCidr(to, pool)));
  if (!around.every(hasOneGateway)) return undefined;
  const gateways = [...new Set(around.flatMap(({ via }) => via ?? []))].sort();
  const isGateway = (ip: Ip | undefined) => ip !== undefined && gateways.includes(ip);
  if (gateways.length > filteredGatewaysMax || remotes.some(({ underlay }) => underlay.some(isGateway)))
    return undefined;
  // A route of the host into a pool makes that pool a shared one within seconds, and must work until then.
  const isRouted = (pool: Cidr) => routes.some(({ to, via }) => isGateway(via) && cidrContainsCidr(pool, to));
  return { kind: "filter", family, pools: pools.filter((pool) => !isRouted(pool)), gateways };
}

/** nftables sees only next hops of the packet's own family. */
function hasOneGateway({ to, via, isMultipath }: Route): boolean {
  return via !== undefined && familyOf(via) === cidrFamily(to) && !isMultipath;
}
