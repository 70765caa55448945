/**
 * Remembers the pools in which the servers had no block for this node. A network has a shortage while that holds for
 * all its pools of a family, and the node has no free address in them. So a new pool, a new block and the end of a
 * quarantine each end it. It is kept in memory only: after a restart, the next failed allocation records it again.
 */
import type { Cidr, Family } from "../../base/addr/index.ts";
import type { PoolStatus } from "../plan/claims.ts";
import { familiesOf, type NetworkRecord, poolsOfFamily } from "../plan/network.ts";

export interface Shortage {
  readonly network: string;
  readonly family: Family;
  readonly pools: readonly Cidr[];
}

export class FullPools {
  /** Pool → its network. */
  readonly #full = new Map<Cidr, string>();

  add(network: string, pool: Cidr): void {
    this.#full.set(pool, network);
  }

  delete(pool: Cidr): void {
    this.#full.delete(pool);
  }

  /** Puts the full pools last, because a claim in a full pool waits for all nodes to return empty blocks. */
  inOrder(pools: readonly Cidr[]): readonly Cidr[] {
    return pools.toSorted((a, b) => Number(this.#full.has(a)) - Number(this.#full.has(b)));
  }

  /** Also forgets pools that are deleted, or in which the node has a free address again. */
  shortages(
    networkNamed: (name: string) => NetworkRecord | undefined,
    readStatus: () => readonly PoolStatus[],
  ): readonly Shortage[] {
    if (this.#full.size === 0) return [];
    const status = readStatus();
    for (const [pool, name] of this.#full) {
      const exists = networkNamed(name)?.pools.some(({ cidr }) => cidr === pool);
      if (!exists || status.some((each) => each.pool === pool && each.free > 0)) this.#full.delete(pool);
    }
    const networks = [...new Set(this.#full.values())].flatMap((name) => networkNamed(name) ?? []);
    return networks.flatMap((network) =>
      familiesOf(network).flatMap((family) => {
        const pools = poolsOfFamily(network, family).map(({ cidr }) => cidr);
        return pools.every((pool) => this.#full.has(pool)) ? [{ network: network.name, family, pools }] : [];
      }),
    );
  }
}
