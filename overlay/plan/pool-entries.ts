/**
 * Keeps packets between fabric addresses inside the fabric, without affecting the host's own traffic.
 *
 * A container that sends to an unclaimed address of a pool must get "unreachable"; the default route would send
 * the packet out of the fabric. An unreachable route for the pool in the main table would also cut the host off
 * from every client, VPN peer and name server in that range. So these routes are in a separate table, and two
 * rules per pool decide which packets use it:
 *
 *   to POOL    lookup main, ignoring routes less specific than the pool: finds blocks and containers
 *   from POOL  lookup the table of unreachable routes
 *
 * The host's own packets do not come from a pool, so they use the main table as if the rules did not exist. The
 * main table has no unreachable route, except for announced blocks (announced-entries.ts): another plugin may have
 * created a bridge with addresses of a block. Cost: 2 rules and 1 route per pool.
 */
import { type Cidr, cidrFamily, cidrPrefix } from "../../base/addr/index.ts";
import {
  mainTable,
  poolRulePriority,
  poolTable,
  routeProtocol as protocol,
  type TableEntry,
} from "../entry/index.ts";

/** In the order in which they must be added: without its first rule, the second one cuts off all of a pool. */
export function poolEntries(pool: Cidr): readonly TableEntry[] {
  const family = cidrFamily(pool);
  const { claimed, unclaimed } = poolRulePriority;
  const suppressPrefix = cidrPrefix(pool) - 1;
  return [
    { kind: "route", route: { to: pool, type: "unreachable", protocol, table: poolTable } },
    {
      kind: "rule",
      rule: { family, priority: claimed, to: pool, table: mainTable, protocol, suppressPrefix },
    },
    { kind: "rule", rule: { family, priority: unclaimed, from: pool, table: poolTable, protocol } },
  ];
}
