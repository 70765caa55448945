/**
 * The policy rules that keep packets between pool addresses inside the fabric, on the hosts that need them
 * (overlay/pool-guard.ts). A separate table has an unreachable route per pool, and two rules decide which packets use it:
 *
 *   to POOL    lookup main, ignoring routes less specific than the pool: finds blocks and containers
 *   from POOL  lookup the table of unreachable routes
 *
 * The host's own packets do not come from a pool, so they use the main table as if the rules did not exist. The
 * main table has no unreachable route, except for announced blocks (announced-entries.ts): another plugin may have
 * created a bridge with addresses of a block. Cost: 2 rules and 1 route per pool.
 *
 * Linux tries the rules one by one. So the pools in which this node has a block come first: most packets are for them.
 */
import { type Cidr, cidrContainsCidr, cidrFamily, cidrPrefix } from "../../base/addr/index.ts";
import { type KernelOperation, mainTable } from "../../kernel/index.ts";
import { poolRulePriority, poolTable, routeProtocol as protocol } from "../entry/ownership.ts";
import type { TableEntry } from "../entry/table-entry.ts";

/** In the order in which they must be added: without its first rule, the second one cuts off all of a pool. */
export function poolEntries(pool: Cidr, ownBlocks: readonly Cidr[] = []): readonly TableEntry[] {
  const family = cidrFamily(pool);
  const { claimedHere, claimed, unclaimed } = poolRulePriority;
  const priority = ownBlocks.some((block) => cidrContainsCidr(pool, block)) ? claimedHere : claimed;
  const suppressPrefix = cidrPrefix(pool) - 1;
  return [
    { kind: "route", route: { to: pool, type: "unreachable", protocol, table: poolTable } },
    {
      kind: "rule",
      rule: { family, priority, to: pool, table: mainTable, protocol, suppressPrefix },
    },
    { kind: "rule", rule: { family, priority: unclaimed, from: pool, table: poolTable, protocol } },
  ];
}

/** True for an operation that deletes one of these entries. */
export function removesPoolEntry(operation: KernelOperation): boolean {
  if (operation.op === "route.delete") return operation.route.table === poolTable;
  return operation.op === "rule.delete" && operation.rule.priority >= poolRulePriority.claimedHere;
}
