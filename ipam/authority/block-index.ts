/**
 * A server's cache of the claimed blocks of one network. Finding a free block reads nothing from the store and
 * checks only the blocks next to the start position. The cache is only a hint: the claim's transaction decides,
 * and a wrong entry costs one more attempt. Memory: one entry per claimed block.
 *
 * The search starts at a position derived from the node's name and takes the first free block from there. So
 * concurrent claims of different nodes rarely collide. Blocks of expired leases come last, the oldest first
 * (vacated-blocks.ts).
 */
import { createHash } from "node:crypto";
import { type Cidr, cidrContainsCidr, cidrPrefix, subnetCount } from "../../base/addr/index.ts";
import type { BlockClaim } from "../plan/claims.ts";
import type { NetworkRecord, PoolRecord } from "../plan/network.ts";
import { blocksFrom } from "../plan/pool-layout.ts";

/** The holder of a block. Without a node, all of the block's addresses are static ones, so no node could use it. */
export type BlockHolder = Pick<BlockClaim, "pool"> & Partial<Pick<BlockClaim, "node" | "epoch">>;

export class BlockIndex {
  readonly network: NetworkRecord;
  readonly loadedAtMs: number;
  readonly #holders = new Map<Cidr, BlockHolder>();
  readonly #taken = new Map<Cidr, number>();
  /** Pools in which a complete search has found nothing since a block was last freed. */
  readonly #full = new Set<Cidr>();

  #vacated: ReadonlySet<Cidr> = new Set();

  constructor(network: NetworkRecord, claims: readonly BlockClaim[], loadedAtMs: number) {
    this.network = network;
    this.loadedAtMs = loadedAtMs;
    for (const claim of claims) this.take(claim.cidr, claim);
  }

  take(block: Cidr, holder: BlockHolder): void {
    if (!this.#holders.has(block)) this.#taken.set(holder.pool, this.takenIn(holder.pool) + 1);
    this.#holders.set(block, holder);
  }

  free(block: Cidr): void {
    const holder = this.#holders.get(block);
    if (!holder) return;
    this.#holders.delete(block);
    this.#taken.set(holder.pool, this.takenIn(holder.pool) - 1);
    this.#full.delete(holder.pool);
  }

  /** Adopts the current list of vacated blocks. Returns true if it has changed. */
  setVacated(blocks: readonly Cidr[]): boolean {
    const known = [...this.#vacated];
    if (known.length === blocks.length && known.every((block, at) => block === blocks[at])) return false;
    this.#vacated = new Set(blocks);
    return true;
  }

  isVacated(block: Cidr): boolean {
    return this.#vacated.has(block);
  }

  takenIn(pool: Cidr): number {
    return this.#taken.get(pool) ?? 0;
  }

  /** Returns a block in the range that `node` holds in `epoch` and that is not in `known`. */
  forgottenBy(node: string, epoch: number, range: Cidr, known: readonly Cidr[]): Cidr | undefined {
    for (const [block, holder] of this.#holders) {
      const isOwn = holder.node === node && holder.epoch === epoch;
      if (isOwn && cidrContainsCidr(range, block) && !known.includes(block)) return block;
    }
    return undefined;
  }

  /**
   * Returns the next block to try for `node`, or undefined if the pool, or the part of it, appears full. `collisions`: the
   * vacated blocks that this claim has tried in vain.
   */
  nextFree(pool: PoolRecord, node: string, within?: Cidr, collisions = 0): Cidr | undefined {
    if (within !== undefined) return this.#nextFreeWithin(pool, node, within, collisions);
    const count = subnetCount(pool.cidr, pool.blockPrefix);
    if (this.#full.has(pool.cidr) || BigInt(this.takenIn(pool.cidr)) >= count) return undefined;
    const block = this.#search(pool, node, collisions);
    if (block === undefined) this.#full.add(pool.cidr);
    return block;
  }

  #nextFreeWithin(pool: PoolRecord, node: string, within: Cidr, collisions: number): Cidr | undefined {
    if (!cidrContainsCidr(pool.cidr, within) || cidrPrefix(within) > pool.blockPrefix) return undefined;
    return this.#search({ ...pool, cidr: within }, node, collisions);
  }

  #search(range: PoolRecord, node: string, collisions: number): Cidr | undefined {
    const count = subnetCount(range.cidr, range.blockPrefix);
    for (const block of blocksFrom(range, preferredStart(range.cidr, node, count)))
      if (!this.#holders.has(block) && !this.#vacated.has(block)) return block;
    // Concurrent claims all want the oldest block. Each collision doubles the choice, so that they spread quickly.
    const isFree = (block: Cidr) => !this.#holders.has(block) && cidrContainsCidr(range.cidr, block);
    const oldest = [
      ...this.#vacated
        .values()
        .filter(isFree)
        .take(2 ** collisions),
    ];
    return oldest[Number(preferredStart(range.cidr, node, BigInt(oldest.length || 1)))];
  }
}

function preferredStart(pool: Cidr, node: string, count: bigint): bigint {
  return createHash("sha256").update(`${pool} ${node}`).digest().readBigUInt64BE(0) % count;
}
