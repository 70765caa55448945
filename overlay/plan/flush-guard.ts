/**
 * Keeps tenants apart while `nft flush ruleset` has removed Heddle's table. Routing rules survive a flush, so each link of a
 * tenant's container has one. It leads to a table in which the pools of all other tenants are unreachable.
 *
 * Heddle's table marks the packets that it will judge itself (nft/tenant-floor.ts), so that it still answers and records them.
 * No allowed packet needs that mark. The rules match the link, because nothing checks a source address after a flush.
 *
 * Cost: per link and family one rule, which Linux tries in each look-up, and per local tenant one route per pool of the others.
 */
import { hash } from "node:crypto";
import { cidrContains, cidrFamily } from "../../base/addr/index.ts";
import type { NodeDesired } from "../desired.ts";
import { flushGuard, routeProtocol as protocol } from "../entry/ownership.ts";
import type { TableEntry } from "../entry/table-entry.ts";

export function flushGuardEntries({ networks, endpoints }: NodeDesired): TableEntry[] {
  const { priority, firstTable, mark: fwmask } = flushGuard;
  const pools = networks.flatMap(({ tenant, pools: own }) => {
    if (tenant === undefined) return [];
    const table = firstTable + (hash("sha256", tenant, "buffer").readUInt32BE() % firstTable);
    return own.map((to) => ({ to, table }));
  });
  const links = new Map<string, number>();
  // The peers of all networks share one link.
  for (const { addresses, segment, hostIfname } of endpoints.filter(({ nextHops }) => !nextHops)) {
    const own = pools.find(({ to }) => addresses.some((ip) => cidrContains(to, ip)));
    if (own) links.set(segment?.bridge.name ?? hostIfname, own.table);
  }
  return [...Map.groupBy(links, ([, table]) => table)].flatMap(([table, ofTenant]): TableEntry[] => {
    const others = pools.flatMap((pool) => (pool.table === table ? [] : pool.to));
    const rules = [...new Set(others.map(cidrFamily))].flatMap((family) =>
      ofTenant.map(([inLink]) => ({ family, priority, inLink, fwmark: 0, fwmask, table, protocol })),
    );
    return [
      ...others.map(
        (to) => ({ kind: "route", route: { to, type: "unreachable", protocol, table } }) as const,
      ),
      ...rules.map((rule) => ({ kind: "rule", rule }) as const),
    ];
  });
}
