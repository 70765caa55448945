/**
 * Claims of blocks on the server's side: two store round trips each, regardless of the size of the pool.
 *
 * Invariants of a confirmed claim, at the moment of its transaction:
 * - The node lease (`NodeLease`) was the one of its epoch.
 * - The network existed and was not being deleted.
 * - No other node had the block.
 * - `reserved` contains every static and every pinned address inside the block.
 */

import { addressCount, type Cidr, type Ip, subnetCount } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { count, shellWord } from "../../base/text/index.ts";
import { putRecord, type Store } from "../../store/index.ts";
import type { BlockClaim, NodeLease } from "../plan/claims.ts";
import type { NetworkRecord, PoolRecord } from "../plan/network.ts";
import {
  type Decision,
  decide,
  readRecords,
  readTogether,
  type Snapshot,
  transaction,
} from "../plan/plan-reader.ts";
import { unusableIn, usableCount } from "../plan/pool-layout.ts";
import { ipamKeys } from "../plan/records.ts";
import { networkNotFound } from "../plan/refusals.ts";
import { offsetOf } from "../recovery/index.ts";
import { BlockIndex } from "./block-index.ts";
import { checkNodeLease } from "./node-leases.ts";
import type { BlockPins } from "./pins.ts";
import { vacatedIn } from "./vacated-blocks.ts";

/** Minimum time between two reloads of an outdated index from the store. */
const indexRefreshMs = 1000;

export interface ClaimBlockRequest {
  readonly network: string;
  readonly pool: Cidr;
  /** Blocks that the node knows it holds. A block that it does not know (the reply was lost) is returned again. */
  readonly held?: readonly Cidr[];
  /** Part of the pool in which the block must lie. */
  readonly within?: Cidr;
}

/** The static addresses inside of one block. */
export interface BlockHold {
  readonly ips: readonly Ip[];
}

/** The state of one claim across its attempts. */
interface Search {
  readonly startedAtMs: number;
  /** Attempts at vacated blocks. */
  collisions: number;
}

export class BlockClaims {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #indexes = new Map<string, Promise<BlockIndex>>();

  constructor(store: Store, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /** @throws IPAM_STALE_EPOCH, IPAM_NETWORK_NOT_FOUND, IPAM_REQUEST_INVALID, IPAM_POOL_EXHAUSTED, IPAM_CONTENDED */
  claim(node: string, epoch: number, request: ClaimBlockRequest): Promise<BlockClaim> {
    const action = `claim block of pool ${request.pool} for node "${node}"`;
    const search: Search = { startedAtMs: this.#clock.monotonicMs(), collisions: 0 };
    return decide(this.#store, action, () => this.#attempt(node, epoch, request, search));
  }

  async #attempt(
    node: string,
    epoch: number,
    request: ClaimBlockRequest,
    search: Search,
  ): Promise<Decision<BlockClaim>> {
    const index = await this.#indexOf(request.network);
    const requestedPool = index.network.pools.find((pool) => pool.cidr === request.pool);
    if (!requestedPool) {
      const key = ipamKeys.network(request.network);
      const current = liveNetwork(await readTogether(this.#store, [key]), request.network);
      if (!current.pools.some(({ cidr }) => cidr === request.pool)) throw noSuchPool(current, request.pool);
      this.forgetNetwork(request.network);
      return { kind: "again" };
    }
    const { held, within = requestedPool.cidr } = request;
    const forgotten = held && index.forgottenBy(node, epoch, within, held);
    const block = forgotten ?? index.nextFree(requestedPool, node, request.within, search.collisions);
    if (block === undefined) {
      if (this.#refresh(index)) return { kind: "again" };
      throw exhausted(request, requestedPool, index);
    }
    const keys = {
      nodeLease: ipamKeys.node(node),
      network: ipamKeys.network(request.network),
      block: ipamKeys.block(request.network, block),
      hold: ipamKeys.hold(request.network, block),
      pins: ipamKeys.pins(request.network, block),
      recovery: ipamKeys.recovery,
    };
    // The vacated blocks only order the search, so the transaction does not compare them.
    const snapshot = await readTogether(this.#store, [
      ...Object.values(keys),
      ipamKeys.vacated(request.network),
    ]);
    const offset = offsetOf(snapshot, `claim block of pool ${request.pool} for node "${node}"`);
    checkNodeLease(snapshot.get<NodeLease>(keys.nodeLease), node, epoch);
    const network = liveNetwork(snapshot, request.network);
    if (network.createdAtMs !== index.network.createdAtMs) {
      this.#indexes.delete(request.network);
      return { kind: "again" };
    }
    if (index.setVacated(vacatedIn(snapshot, network)) && block !== forgotten) return { kind: "again" };
    // Another server may have freed a block that nobody waits for.
    const isLastResort = index.isVacated(block) && block !== forgotten && block !== request.within;
    if (isLastResort && index.loadedAtMs < search.startedAtMs && this.#refresh(index))
      return { kind: "again" };
    if (isLastResort) search.collisions++;
    const pinned = Object.keys(snapshot.get<BlockPins>(keys.pins) ?? {}) as Ip[];
    const holds = [...(snapshot.get<BlockHold>(keys.hold)?.ips ?? []), ...pinned];
    const holder = snapshot.get<BlockClaim>(keys.block);
    if (holder && block === forgotten && holder.node === node && holder.epoch === epoch) {
      const reserved = [...new Set([...holder.reserved, ...holds])];
      return { kind: "answer", answer: { ...holder, reserved } };
    }
    if (holder) {
      index.take(block, holder);
      this.#refresh(index);
      return { kind: "again" };
    }
    if (block === forgotten) {
      index.free(block);
      return { kind: "again" };
    }
    const claim: BlockClaim = {
      network: network.name,
      networkCreatedAtMs: network.createdAtMs,
      pool: requestedPool.cidr,
      cidr: block,
      node,
      epoch,
      serial: snapshot.revision + 1 + offset,
      reserved: [...new Set([...unusableIn(requestedPool, block), ...holds])],
    };
    if (BigInt(claim.reserved.length) === addressCount(block)) {
      index.take(block, { pool: requestedPool.cidr });
      return { kind: "again" };
    }
    return {
      kind: "write",
      txn: transaction(
        Object.values(keys).map((key) => snapshot.unchanged(key)),
        [putRecord(keys.block, claim)],
      ),
      answer: () => {
        index.take(block, claim);
        return claim;
      },
    };
  }

  /** Releases a block. Does nothing if that claim no longer exists. */
  async release(claim: BlockClaim): Promise<void> {
    const key = ipamKeys.block(claim.network, claim.cidr);
    await decide(this.#store, `release block ${claim.cidr}`, async () => {
      const snapshot = await readTogether(this.#store, [key]);
      const stored = snapshot.get<BlockClaim>(key);
      if (!stored || !isSameClaim(stored, claim)) return { kind: "answer", answer: undefined };
      return {
        kind: "write",
        txn: transaction([snapshot.unchanged(key)], [{ op: "delete", key }]),
        answer: () => undefined,
      };
    });
    await this.noteFreed(claim);
  }

  async noteFreed(claim: Pick<BlockClaim, "network" | "cidr">): Promise<void> {
    (await this.#indexes.get(claim.network))?.free(claim.cidr);
  }

  forgetNetwork(network: string): void {
    this.#indexes.delete(network);
  }

  /** Drops the index if it is old enough; returns true if so. */
  #refresh(index: BlockIndex): boolean {
    if (this.#clock.monotonicMs() - index.loadedAtMs < indexRefreshMs) return false;
    this.#indexes.delete(index.network.name);
    return true;
  }

  #indexOf(network: string): Promise<BlockIndex> {
    const known = this.#indexes.get(network);
    if (known) return known;
    const loading = this.#load(network);
    this.#indexes.set(network, loading);
    loading.catch(() => this.#indexes.delete(network));
    return loading;
  }

  async #load(name: string): Promise<BlockIndex> {
    const loadedAtMs = this.#clock.monotonicMs();
    const snapshot = await readTogether(this.#store, [ipamKeys.network(name), ipamKeys.vacated(name)]);
    const network = liveNetwork(snapshot, name);
    const claims = await readRecords<BlockClaim>(this.#store, ipamKeys.blocksOf(name));
    const index = new BlockIndex(network, claims, loadedAtMs);
    index.setVacated(vacatedIn(snapshot, network));
    return index;
  }
}

export function isSameClaim(
  a: Pick<BlockClaim, "node" | "epoch" | "serial">,
  b: Pick<BlockClaim, "node" | "epoch" | "serial">,
): boolean {
  return a.node === b.node && a.epoch === b.epoch && a.serial === b.serial;
}

/** Returns the network, unless it is deleted or being deleted. @throws IPAM_NETWORK_NOT_FOUND */
export function liveNetwork(snapshot: Snapshot, name: string): NetworkRecord {
  const network = snapshot.get<NetworkRecord>(ipamKeys.network(name));
  if (!network || network.deleting) throw networkNotFound("use", name);
  return network;
}

function noSuchPool(network: NetworkRecord, cidr: Cidr): FabricError {
  return new FabricError(
    "IPAM_REQUEST_INVALID",
    `claim block of pool ${cidr}: network "${network.name}" has no such pool; use one of ${network.pools.map((candidate) => candidate.cidr).join(", ")}`,
    { details: { network: network.name, pool: cidr } },
  );
}

function exhausted(request: ClaimBlockRequest, pool: PoolRecord, index: BlockIndex): FabricError {
  const size = usableCount(pool);
  const blocks = subnetCount(pool.cidr, pool.blockPrefix);
  const taken = index.takenIn(pool.cidr);
  if (request.within !== undefined) {
    return new FabricError(
      "IPAM_POOL_EXHAUSTED",
      `claim block of network "${request.network}": no block of /${pool.blockPrefix} in ${request.within} is free; stop containers, or choose a larger range`,
      { details: { network: request.network, pool: pool.cidr, range: request.within } },
    );
  }
  return new FabricError(
    "IPAM_POOL_EXHAUSTED",
    `claim block of network "${request.network}": pool ${pool.cidr} is full (${count(size, "address")} in ${count(blocks, "block")} of /${pool.blockPrefix}, ${taken} taken, none free)`,
    {
      fix: `stop containers, or add a pool with \`heddle network update ${shellWord(request.network)} --pool CIDR\``,
      details: {
        network: request.network,
        pool: pool.cidr,
        size: String(size),
        blocks: String(blocks),
        blocksTaken: taken,
      },
    },
  );
}
