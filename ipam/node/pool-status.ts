/** Use of a node's share of each pool. */
import { type Cidr, cidrContains } from "../../base/addr/index.ts";
import type { PoolStatus } from "../plan/claims.ts";
import type { NetworkRecord } from "../plan/network.ts";
import { blockCidrs, countCells } from "./block.ts";
import type { NodeState } from "./node-state.ts";

/**
 * Returns every pool of which the node holds a part, and those of `known`; only those of one network if `name`
 * is given.
 */
export function poolStatus(
  state: NodeState,
  name: string | undefined,
  known: NetworkRecord | undefined,
): PoolStatus[] {
  const { blocks, leases, quarantined } = state;
  const pools = new Map<Cidr, string>();
  for (const { cidr } of known?.pools ?? []) pools.set(cidr, known?.name ?? "");
  for (const { claim } of blocks.values()) pools.set(claim.pool, claim.network);
  for (const { pool, network } of leases.values()) pools.set(pool, network);
  return [...pools]
    .filter(([, network]) => name === undefined || network === name)
    .map(([pool, network]) => {
      const own = [...blocks.values()].filter((block) => block.claim.pool === pool);
      return {
        network,
        pool,
        blocks: blockCidrs(own, pool),
        capacity: own.reduce((sum, block) => sum + block.map.length - countCells(block, "reserved"), 0),
        used: [...leases.values()].filter((lease) => lease.pool === pool).length,
        quarantined: [...quarantined.keys()].filter((ip) => cidrContains(pool, ip)).length,
        free: own.reduce((sum, block) => sum + (block.releasing ? 0 : block.free), 0),
      };
    });
}
