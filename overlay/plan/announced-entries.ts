/**
 * The routes of the blocks that the node announces by BGP. Cost: 2 routes per block.
 *
 * - BIRD reads the blocks from a table that no rule uses.
 * - An unreachable route refuses packets to the unused addresses of a block. A default route or a learned aggregate would
 *   return them to the router, which would send them here again until their TTL ends.
 */
import { type Cidr, cidrContainsCidr } from "../../base/addr/index.ts";
import { mainTable } from "../../kernel/index.ts";
import { bridgeOf, type Device } from "../backends/index.ts";
import type { NodeDesired } from "../desired.ts";
import { announcedTable, hostMetricMax, routeProtocol as protocol } from "../entry/ownership.ts";
import type { TableEntry } from "../entry/table-entry.ts";
import type { TablesObserved } from "../observed/observed.ts";

export function announcedEntries(
  { announced = [], networks }: Pick<NodeDesired, "announced" | "networks">,
  { foreign }: Pick<TablesObserved, "foreign">,
  devices: readonly Device[],
): TableEntry[] {
  if (announced.length === 0) return [];
  const pools = networks.flatMap((network) => network.pools);
  const segments = networks.filter((network) => devices.some(({ link }) => link.name === bridgeOf(network)));
  const ofHost = [...foreign].flatMap(([to, metric]) => (metric <= hostMetricMax ? [to] : []));
  // An unreachable block would hide the route to a bridge, be it Heddle's or that of another plugin.
  const onBridges = [
    ...segments.flatMap((network) => network.pools),
    ...ofHost.filter((to) => isWithin(pools, to)),
  ];
  return announced.flatMap(({ cidr: to, metric, isServed }): TableEntry[] => {
    const announcement = { to, type: "blackhole", protocol, table: announcedTable, metric } as const;
    const refusal = { to, type: "unreachable", protocol, table: mainTable, metric: hostMetricMax } as const;
    const routes = isServed || isWithin(onBridges, to) ? [announcement] : [refusal, announcement];
    return routes.map((route) => ({ kind: "route", route }));
  });
}

function isWithin(ranges: readonly Cidr[], cidr: Cidr): boolean {
  return ranges.some((range) => cidrContainsCidr(range, cidr));
}
