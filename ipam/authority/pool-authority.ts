/**
 * The server's side of the address plan, on top of any store. It holds no authoritative state: any number of
 * servers may run an instance, and each may be killed at any time. An instance only counts how long each node
 * lease has not been renewed (lease-watch.ts).
 */

import type { Clock, Timer } from "../../base/clock/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { putRecord, type Store } from "../../store/index.ts";
import type { BlockSource, EmptyBlocksRequest } from "../block-source.ts";
import { reclaimAfterDefaultMs } from "../fence.ts";
import type { BlockClaim, HeldClaim, NodeLease, StaticClaim, UnconfirmedClaim } from "../plan/claims.ts";
import type { NetworkChanges, NetworkRecord, NetworkSpec } from "../plan/network.ts";
import { readRecords, readStored, readTogether, transaction } from "../plan/plan-reader.ts";
import { ipamKeys } from "../plan/records.ts";
import {
  type Concession,
  isGathering,
  loadRecovery,
  type Recovery,
  type Reporter,
} from "../recovery/index.ts";
import { BlockClaims, type ClaimBlockRequest } from "./block-claims.ts";
import { unconfirmedClaims } from "./confirm-claims.ts";
import { type LeaseLengths, type NodeKind, reclaimTimesOf, setLeaseLengths } from "./lease-lengths.ts";
import { type Contact, NodeLeaseWatch } from "./lease-watch.ts";
import { NetworkCreations } from "./network-creations.ts";
import { deleteNetwork, listNetworks, updateNetwork } from "./network-plan.ts";
import {
  confirmNodeLease,
  joinNode,
  type LeasePolicy,
  nodeNotFound,
  renewNode,
  retireDeadNode,
  retireNode,
  type Testimony,
} from "./node-leases.ts";
import { type PoolUse, poolUse } from "./pool-use.ts";
import {
  endNodeLease,
  type ReclaimedNodeLease,
  readNodeLeases,
  type StoredNodeLease,
  sweepOrphans,
  vacateBlocksOf,
} from "./reclaim.ts";
import { type ClaimStaticRequest, claimStatic, releaseStatic } from "./static-claims.ts";

export interface PoolAuthorityOptions {
  readonly networksMax?: number;
  /** The store's revision at the start of this server; a recovery does not count earlier reports. */
  readonly startRevision?: number;
  /** How long an ordinary node keeps its addresses without a renewal, unless the fabric has a setting. Default 24 h. */
  readonly reclaimAfterMs?: number;
  /** Absent: all nodes are ordinary. */
  readonly isEphemeral?: (node: string) => Promise<boolean>;
  /** Returns which nodes are alive now. Absent: all time counts towards the end of a lease. */
  readonly contact?: () => Contact;
  /** Returns the key that exists in the store while a node is alive; absent: no node counts as alive. */
  readonly liveKeyOf?: (node: string) => string;
  /**
   * Asks all nodes to release empty blocks, and resolves after the time allowed for it. Called before a pool
   * is reported as exhausted and before a network is reported as in use.
   */
  readonly askForEmptyBlocks?: (request: EmptyBlocksRequest) => Promise<void>;
}

export class PoolAuthority {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #options: PoolAuthorityOptions;
  readonly #blocks: BlockClaims;
  readonly #creations: NetworkCreations;
  readonly #watch: NodeLeaseWatch;
  readonly #policy: LeasePolicy;
  /** Network → the request for empty blocks that is in progress. */
  readonly #rounds = new Map<string, Promise<void>>();
  /**
   * False while a sweep is due. The first one frees claims left by a server that died between two transactions of a
   * reclaim.
   */
  #swept = false;
  #recovery: Recovery | undefined;

  constructor(store: Store, clock: Clock, options: PoolAuthorityOptions = {}) {
    this.#store = store;
    this.#clock = clock;
    this.#options = options;
    this.#blocks = new BlockClaims(store, clock);
    this.#creations = new NetworkCreations(store, clock, options.networksMax);
    this.#watch = new NodeLeaseWatch(clock, options.contact);
    const { reclaimAfterMs = reclaimAfterDefaultMs, isEphemeral = async () => false } = options;
    this.#policy = { unsetMs: reclaimAfterMs, isEphemeral };
  }

  /** @throws IPAM_NETWORK_INVALID, IPAM_NETWORK_EXISTS, IPAM_LIMIT */
  createNetwork(spec: NetworkSpec): Promise<NetworkRecord> {
    return this.#creations.create(spec);
  }

  /** @throws IPAM_NETWORK_NOT_FOUND, IPAM_NETWORK_INVALID */
  updateNetwork(name: string, changes: NetworkChanges): Promise<NetworkRecord> {
    return updateNetwork(this.#store, name, changes);
  }

  /** @throws IPAM_NETWORK_NOT_FOUND, IPAM_NETWORK_IN_USE unless `force` */
  async deleteNetwork(name: string, { force = false }: { readonly force?: boolean } = {}): Promise<void> {
    const ask = this.#options.askForEmptyBlocks;
    try {
      await deleteNetwork(this.#store, name, force);
    } catch (error) {
      if (!ask || !isFabricError(error, "IPAM_NETWORK_IN_USE")) throw error;
      await ask({ network: name, deleting: true });
      await deleteNetwork(this.#store, name, force);
    }
    this.#blocks.forgetNetwork(name);
  }

  networks(): Promise<readonly NetworkRecord[]> {
    return listNetworks(this.#store);
  }

  /** Returns the pools of one network, or of all. @throws IPAM_NETWORK_NOT_FOUND */
  async poolUse(network: string | undefined): Promise<readonly PoolUse[]> {
    const names = network === undefined ? (await this.networks()).map(({ name }) => name) : [network];
    return (await Promise.all(names.map((name) => poolUse(this.#store, name)))).flat();
  }

  /** Returns active leases, and retired ones that are not reclaimed yet. */
  async nodeLeases(): Promise<readonly NodeLease[]> {
    return (await readNodeLeases(this.#store)).map(({ record }) => record);
  }

  /** Returns the leases that nodes can still renew. */
  currentNodeLeases(): Promise<readonly NodeLease[]> {
    return readRecords<NodeLease>(this.#store, ipamKeys.nodes);
  }

  /** Returns the `reclaimAfterMs` of a new lease. */
  async reclaimTimes(): Promise<Readonly<Record<NodeKind, number>>> {
    return reclaimTimesOf(await readTogether(this.#store, [ipamKeys.leaseLengths]), this.#policy.unsetMs);
  }

  /** A longer length applies from a node's next renewal, a shorter one from its next lease. @throws IPAM_LEASE_LENGTH_INVALID */
  async setLeaseLengths(changes: LeaseLengths): Promise<void> {
    await setLeaseLengths(this.#store, changes);
    this.#watch.expect(await this.#shortestMs());
  }

  /**
   * `knownEpoch` is the epoch in the node's journal, if any, from the store `storeId` (default: this one). If
   * the result has another epoch, the node must claim again or drop everything of the old one before it uses the new one.
   * The same applies to another store, unless the lease is `madeIn` that store. @throws IPAM_RECOVERING,
   * IPAM_LIMIT, IPAM_CONTENDED
   */
  async joinNode(
    node: string,
    knownEpoch?: number,
    storeId?: string,
    testimony?: Testimony,
  ): Promise<NodeLease> {
    const known = knownEpoch === undefined ? undefined : { ...testimony, epoch: knownEpoch, storeId };
    const nodeLease = await joinNode(this.#store, node, known, this.#policy, this.#clock.wallMs());
    // The node claims its addresses again, and claims of ended leases must not count as their owners.
    if (known && known.epoch !== nodeLease.epoch) await this.#sweep(this.#store);
    this.#watch.expect(nodeLease.reclaimAfterMs);
    return nodeLease;
  }

  /** Returns those claims of a joining node that the store does not have in this epoch. */
  unconfirmed(node: string, epoch: number, held: readonly HeldClaim[]): Promise<readonly UnconfirmedClaim[]> {
    return unconfirmedClaims(this.#store, node, epoch, held);
  }

  /** @throws IPAM_STALE_EPOCH */
  renewNode(node: string, epoch: number): Promise<NodeLease> {
    return renewNode(this.#store, node, epoch, this.#policy);
  }

  /** @throws IPAM_STALE_EPOCH, IPAM_NETWORK_NOT_FOUND, IPAM_REQUEST_INVALID, IPAM_POOL_EXHAUSTED, IPAM_CONTENDED */
  async claimBlock(node: string, epoch: number, request: ClaimBlockRequest): Promise<BlockClaim> {
    const ask = this.#options.askForEmptyBlocks;
    try {
      return await this.#blocks.claim(node, epoch, request);
    } catch (error) {
      if (!ask || !isFabricError(error, "IPAM_POOL_EXHAUSTED")) throw error;
    }
    const { network } = request;
    // When a network is full, all nodes may claim at once, and each claim would ask all nodes for empty blocks.
    // Concurrent claims therefore share one round of questions.
    const round =
      this.#rounds.get(network) ??
      ask({ network, deleting: false }).finally(() => {
        this.#rounds.delete(network);
        this.#blocks.forgetNetwork(network);
      });
    this.#rounds.set(network, round);
    await round;
    return this.#blocks.claim(node, epoch, request);
  }

  releaseBlock(claim: BlockClaim): Promise<void> {
    return this.#blocks.release(claim);
  }

  /** @throws IPAM_STALE_EPOCH, IPAM_NETWORK_NOT_FOUND, IPAM_ADDRESS_OUTSIDE, IPAM_ADDRESS_RESERVED, IPAM_ADDRESS_IN_USE */
  claimStatic(node: string, epoch: number, request: ClaimStaticRequest): Promise<StaticClaim> {
    return claimStatic(this.#store, node, epoch, request);
  }

  releaseStatic(claim: StaticClaim): Promise<void> {
    return releaseStatic(this.#store, claim);
  }

  /** @throws IPAM_STALE_EPOCH unless this is the node's current lease */
  confirmNodeLease(node: string, epoch: number): Promise<void> {
    return confirmNodeLease(this.#store, node, epoch);
  }

  /**
   * Refuses further renewals; the node's addresses are freed `reclaimAfter` after the last one. With `force`
   * they are freed at once: the operator confirms that none of its containers runs. For a live node, `force`
   * frees only the addresses of earlier leases, and the result is false. @throws IPAM_NODE_NOT_FOUND,
   * IPAM_NODE_ALIVE
   */
  async forgetNode(node: string, options: { readonly force?: boolean } = {}): Promise<boolean> {
    if (!options.force) {
      await retireNode(this.#store, node);
      return true;
    }
    const { liveKeyOf } = this.#options;
    const isGone = liveKeyOf
      ? await retireDeadNode(this.#store, node, liveKeyOf(node))
      : await retireNode(this.#store, node).then(() => true);
    const nodeLeases = await readStored<NodeLease>(this.#store, ipamKeys.retiredOf(node));
    if (nodeLeases.length === 0) throw nodeNotFound(node);
    for (const { record } of nodeLeases) await this.relinquish(record.node, record.epoch);
    return isGone;
  }

  /**
   * Records a node's own report of its addresses during a recovery. @throws IPAM_RECOVERY_STATE,
   * IPAM_REQUEST_INVALID, IPAM_LIMIT
   */
  async restate(
    node: string,
    inventory: string,
    record: unknown,
    reporter?: Reporter,
  ): Promise<Concession | undefined> {
    this.#recovery ??= new (await loadRecovery())(this.#store, this.#clock, this.#options.startRevision);
    return this.#recovery.restate(node, inventory, record, reporter);
  }

  /** Called by a node that has rejoined with a new lease, to confirm that no address of the old one is in use. */
  async relinquish(node: string, epoch: number): Promise<void> {
    const nodeLeases = await readStored<NodeLease>(this.#store, ipamKeys.retiredOf(node));
    const nodeLease = nodeLeases.find(({ record }) => record.epoch === epoch);
    if (nodeLease) await this.#end(this.#store, nodeLease);
    await this.#sweep(this.#store);
  }

  /**
   * Records since when leases have not been renewed, so that this server can reclaim them if it takes over
   * that task.
   */
  async checkNodeLeases(): Promise<void> {
    await this.#look();
  }

  /** Runs the work at the interval that `checkNodeLeases` and `reclaimTick` need for the shortest lease. */
  everyLeaseCheck(work: () => unknown): Timer {
    return this.#watch.pace.repeat(work);
  }

  /**
   * Frees the addresses of expired leases, with writes through `store`. The server that is responsible for
   * all calls it through `everyLeaseCheck`.
   * @throws STORE_UNAVAILABLE; nothing is lost, and the next tick continues
   */
  async reclaimTick(store: Store = this.#store): Promise<readonly ReclaimedNodeLease[]> {
    // Nothing is freed during a recovery, because addresses that their nodes have not reported yet appear unclaimed.
    if (await isGathering(this.#store)) return [];
    const nodeLeases = await this.#look();
    const expired = nodeLeases.filter(({ record }) => this.#watch.isExpired(record));
    // This comes first, so that no claim finds the blocks free and unmarked.
    if (expired.length > 0)
      await vacateBlocksOf(
        store,
        expired.map(({ record }) => record),
      );
    const ended: NodeLease[] = [];
    const freed: BlockClaim[] = [];
    for (const nodeLease of expired) {
      const blocks = await this.#end(store, nodeLease);
      if (!blocks) continue;
      ended.push(nodeLease.record);
      freed.push(...blocks);
    }
    if (!this.#swept) freed.push(...(await this.#sweep(store)));
    await this.#storeSilences(store, nodeLeases);
    return ended.map(({ node, epoch }) => ({
      node,
      epoch,
      blocks: freed.filter((block) => block.node === node && block.epoch === epoch),
    }));
  }

  /** For a node in the same process, and for tests. `network` reads from `networks`, the node's view. */
  asBlockSource(
    node: string,
    epoch: () => number,
    networks: ReadonlyMap<string, NetworkRecord>,
  ): BlockSource {
    return {
      network: (name) => networks.get(name),
      claimBlock: async (request) => this.claimBlock(node, request.joiningEpoch ?? epoch(), request),
      releaseBlock: (claim) => this.releaseBlock(claim),
      claimStatic: async (request) => this.claimStatic(node, request.joiningEpoch ?? epoch(), request),
      releaseStatic: (claim) => this.releaseStatic(claim),
    };
  }

  async #shortestMs(): Promise<number> {
    return Math.min(...Object.values(await this.reclaimTimes()));
  }

  async #look(): Promise<readonly StoredNodeLease[]> {
    const [nodeLeases, shortestMs] = await Promise.all([readNodeLeases(this.#store), this.#shortestMs()]);
    this.#watch.look(nodeLeases, shortestMs);
    return nodeLeases;
  }

  /** A lease that was renewed or has ended since it was read stays as it is. */
  async #storeSilences(store: Store, nodeLeases: readonly StoredNodeLease[]): Promise<void> {
    for (const { item, record } of nodeLeases) {
      const counted = !this.#watch.isExpired(record) && this.#watch.withSilence(record);
      const { key, modRevision } = item;
      if (counted) await store.txn(transaction([{ key, modRevision }], [putRecord(key, counted)]));
    }
  }

  /** Ends a lease and returns its freed blocks, or undefined if it was renewed or moved meanwhile. */
  async #end(
    store: Store,
    nodeLease: Parameters<typeof endNodeLease>[1],
  ): Promise<readonly BlockClaim[] | undefined> {
    this.#swept = false;
    const freed = await endNodeLease(store, nodeLease);
    for (const block of freed ?? []) await this.#blocks.noteFreed(block);
    return freed;
  }

  async #sweep(store: Store): Promise<readonly BlockClaim[]> {
    const freed = await sweepOrphans(store);
    for (const block of freed) await this.#blocks.noteFreed(block);
    this.#swept = true;
    return freed;
  }
}
