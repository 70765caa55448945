/**
 * The node's allocator: performs the I/O for the pure node-step.ts. An allocation inside the node's own blocks
 * needs one journal commit and no server. The servers are needed for another block, for a requested address
 * elsewhere, and for releases; only requests that need them wait for them.
 *
 * The agent joins and renews. It calls `joined()` after each join and `renewed()` after each renewal, both with
 * the time before the request was sent. After a join into another epoch it first removes the endpoints of the
 * leases that it could not regain (regain.ts); then it may `relinquish` the old epoch at the server. At its start it
 * removes endpoints that have no lease here and checks `fenceStatus()`, because the previous process may have
 * died in between.
 */

import type { Cidr, Ip } from "../../base/addr/index.ts";
import { type Clock, type Timer, waitAtMost } from "../../base/clock/index.ts";
import { detach, isDefect, reportDefect } from "../../base/defects/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import type { BlockSource } from "../block-source.ts";
import type { BootClock } from "../boot-clock.ts";
import { type FenceStatus, fencedError, fenceStatus, marginOf, reclaimAfterDefaultMs } from "../fence.ts";
import { Pace } from "../pace.ts";
import {
  type AddressLease,
  type AllocateRequest,
  type BlockClaim,
  type HeldClaim,
  isSameOwner,
  type LeaseOwner,
  type PoolStatus,
  type StaticClaim,
  showOwner,
} from "../plan/claims.ts";
import { familiesOf, poolsOfFamily } from "../plan/network.ts";
import { networkNotFound } from "../plan/refusals.ts";
import type { Concession } from "../recovery/index.ts";
import { cellOf } from "./block.ts";
import { CommitQueue } from "./commit-queue.ts";
import type { Shortage } from "./full-pools.ts";
import type { LeaseJournal } from "./lease-journal.ts";
import { NodeClaims } from "./node-claims.ts";
import type { NodeEffect, NodeInput } from "./node-messages.ts";
import { blockHolding } from "./node-state.ts";
import { poolStatus } from "./pool-status.ts";
import { changesPerStepMax, isEntering, isVoid, uncoveredLeases } from "./regain.ts";
import { type Remains, remainsOf } from "./removed-networks.ts";

export interface NodeIpamOptions {
  readonly journal: LeaseJournal;
  readonly source: BlockSource;
  readonly clock: Clock;
  readonly bootClock: BootClock;
  /** Quarantine of a released address. The default is 30 s, also the minimum by design; tests may use less. */
  readonly quarantineMs?: number;
  /** How long before its blocks can be freed the node stops allocating. Default: what fits the lease. */
  readonly marginMs?: number;
  /** Called once each time the node lease expires, with the leases whose endpoints must be removed from the fabric. */
  readonly onFenced?: (leases: readonly AddressLease[]) => void;
  /** Called at each tick while the node lease is expired. */
  readonly onExpired?: () => void;
  /** Returns true while `source` knows all networks, so that a missing one was removed. Absent: never. */
  readonly knowsNetworks?: () => boolean;
}

/** Quarantine of a released address. */
export const quarantineDefaultMs = 30_000;
/** Interval at which quarantines end, releases are retried and the fence is checked; at most a quarter of the margin. */
export const tickIntervalMs = 5_000;
/** Maximum number of claims per allocation: other allocations may use up a new block first. */
export const claimsPerAllocationMax = 8;
/** Time for which a join waits until its renewal is on disk. */
const renewalWriteMs = 1000;

export class NodeIpam {
  readonly #options: NodeIpamOptions;
  readonly #queue: CommitQueue;
  readonly #claims: NodeClaims;
  readonly #pace: Pace;
  #wasOpen: boolean;
  #timer: Timer | undefined;
  #kept: () => ReadonlySet<Ip> = () => new Set();
  #holds: () => readonly string[] = () => [];
  #held: { readonly networks: ReadonlySet<string>; readonly untilMs: number } | undefined;

  private constructor(options: NodeIpamOptions, queue: CommitQueue) {
    this.#options = options;
    this.#queue = queue;
    this.#claims = new NodeClaims(options.source, queue);
    this.#pace = new Pace(options.clock, this.#tickMs());
    this.#wasOpen = this.fenceStatus().kind === "open";
  }

  /** Reads the journal. @throws what the journal throws */
  static async open(options: NodeIpamOptions): Promise<NodeIpam> {
    const { clock, bootClock, quarantineMs = quarantineDefaultMs, marginMs } = options;
    let ipam: NodeIpam | undefined;
    const context = () => ({
      nowMs: clock.monotonicMs(),
      wallMs: clock.wallMs(),
      boot: bootClock.now(),
      quarantineMs,
      marginMs,
      holding: ipam ? ipam.#holding(quarantineMs) : undefined,
    });
    ipam = new NodeIpam(options, await CommitQueue.open(options.journal, context));
    const action = "maintain the node's blocks";
    // The row `journal` reports a failed write. A slow one must not delay the next look at the fence.
    const onFailure = (error: unknown) => isDefect(error) && reportDefect(action, error);
    ipam.#timer = ipam.#pace.repeat(() => detach(action, ipam.tick().catch(onFailure)));
    return ipam;
  }

  /**
   * Allocates one address of each family of the network. A repeated call for the same owner returns the same
   * leases.
   * @throws IPAM_FENCED, IPAM_NETWORK_NOT_FOUND, IPAM_POOL_EXHAUSTED, IPAM_ADDRESS_IN_USE, IPAM_ADDRESS_OUTSIDE,
   * IPAM_ADDRESS_RESERVED, IPAM_OWNER_HAS_ADDRESS, IPAM_REQUEST_INVALID, IPAM_UNAVAILABLE, IPAM_LIMIT
   */
  async allocate(request: AllocateRequest): Promise<readonly AddressLease[]> {
    const network = this.#options.source.network(request.network);
    let kept = this.#kept();
    try {
      for (let tries = 0; ; tries++) {
        const effects = await this.#queue.run({ kind: "allocate", request, network, kept });
        const leases = answerOf(effects);
        if (leases) return this.#stillOurs(request, leases);
        if (tries >= claimsPerAllocationMax) throw outrun(request);
        await this.#claims.claim(effects).catch(async (error: unknown) => {
          const hasNoBlock =
            isFabricError(error, "IPAM_POOL_EXHAUSTED") || isFabricError(error, "IPAM_UNAVAILABLE");
          if (!hasNoBlock || !this.#hasFree(request.network, kept)) throw error;
          kept = new Set();
        });
      }
    } catch (error) {
      if ((request.addresses ?? []).length > 0) {
        await this.#submit({ kind: "abandon", network: request.network, owner: request.owner }).catch(
          () => [],
        );
      }
      throw error;
    }
  }

  /**
   * Names the addresses that stopped containers expect back. While they are free, other containers get them only if the
   * node can get no further block, and their blocks are released only for a node that has no address left.
   */
  keep(addresses: () => ReadonlySet<Ip>): void {
    this.#kept = addresses;
  }

  /** While `holds` returns a network, and for the length of a quarantine afterwards, no quarantine ends there. */
  holdQuarantines(holds: () => readonly string[]): void {
    this.#holds = holds;
  }

  /** Returns the released leases, if any. The addresses go into quarantine before they are reused. */
  async release(network: string | undefined, owner: LeaseOwner): Promise<readonly AddressLease[]> {
    return answerOf(await this.#submit({ kind: "release", network, owner })) ?? [];
  }

  leases(): readonly AddressLease[] {
    return [...this.#queue.state.leases.values()];
  }

  /** Returns the leases that stay although the servers have refused their claims. Cheap while there are none. */
  unclaimedLeases(): readonly AddressLease[] {
    const { state } = this.#queue;
    const hasVoid = [...state.blocks.values(), ...state.statics.values()].some(({ claim }) => isVoid(claim));
    const epoch = this.epoch();
    return hasVoid && epoch !== undefined ? uncoveredLeases(state, epoch) : [];
  }

  /** The claims of `epoch()`, including those being released. */
  holdings(): {
    readonly reclaimAfterMs: number;
    readonly blocks: readonly BlockClaim[];
    readonly statics: readonly StaticClaim[];
  } {
    const { blocks, statics, nodeLease } = this.#queue.state;
    return {
      reclaimAfterMs: nodeLease?.reclaimAfterMs ?? reclaimAfterDefaultMs,
      blocks: [...blocks.values()].flatMap(({ claim }) => (claim.epoch === this.epoch() ? claim : [])),
      statics: [...statics.values()].flatMap(({ claim }) => (claim.epoch === this.epoch() ? claim : [])),
    };
  }

  /** The claims of `epoch()`, which a server confirms at each join. */
  heldClaims(): readonly HeldClaim[] {
    const { blocks, statics } = this.#queue.state;
    return [...blocks, ...statics].flatMap(([prefix, { claim, releasing }]) =>
      releasing || claim.epoch !== this.epoch()
        ? []
        : { network: claim.network, prefix, serial: claim.serial },
    );
  }

  /** Returns the lease of an address, for any owner. */
  leaseAt(ip: Ip): AddressLease | undefined {
    return this.#queue.state.leases.get(ip);
  }

  isQuarantined(ip: Ip): boolean {
    return this.#queue.state.quarantined.has(ip);
  }

  leasesOf(owner: LeaseOwner): readonly AddressLease[] {
    return this.leases().filter((lease) => isSameOwner(lease.owner, owner));
  }

  /** The epoch in the journal, which the agent sends when it joins. */
  epoch(): number | undefined {
    const { nodeLease } = this.#queue.state;
    return nodeLease?.nextEpoch ?? nodeLease?.epoch;
  }

  /** Returns the epochs under which the journal may hold addresses: two while the node enters a new one. */
  epochs(): readonly number[] {
    const { epoch, nextEpoch } = this.#queue.state.nodeLease ?? {};
    return [epoch, nextEpoch].filter((each) => each !== undefined);
  }

  /** Returns the blocks and leases of networks that no longer exist. The tick releases such blocks once they are empty. */
  remains(): Remains {
    const { source, knowsNetworks } = this.#options;
    if (!knowsNetworks?.()) return { blocks: [], leases: [] };
    return remainsOf(this.#queue.state, (name) => source.network(name));
  }

  fenceStatus(): FenceStatus {
    const { clock, marginMs } = this.#options;
    return fenceStatus(this.#queue.state.nodeLease, clock.monotonicMs(), marginMs);
  }

  /** Returns the rest and the whole length of the node lease; undefined while the node is fenced. */
  leaseTime(): { readonly leftMs: number; readonly lengthMs: number } | undefined {
    const fence = this.fenceStatus();
    const renewedAtMs = this.#queue.state.nodeLease?.renewedAtMs;
    if (fence.kind === "fenced" || renewedAtMs === undefined) return undefined;
    return {
      leftMs: fence.untilMs - this.#options.clock.monotonicMs(),
      lengthMs: fence.untilMs - renewedAtMs,
    };
  }

  /** The node's share of each pool, including pools of networks that its view no longer contains. */
  status(network?: string): PoolStatus[] {
    const known = network === undefined ? undefined : this.#options.source.network(network);
    return poolStatus(this.#queue.state, network, known);
  }

  /** Returns the networks in which an allocation found every pool full, until the node has a free address again. */
  shortages(): readonly Shortage[] {
    return this.#claims.fullPools.shortages(
      (name) => this.#options.source.network(name),
      () => this.status(),
    );
  }

  /**
   * Ensures that the next container can get an address of each family, if necessary by claiming a block in
   * advance. @throws IPAM_FENCED, IPAM_NETWORK_NOT_FOUND, IPAM_POOL_EXHAUSTED, IPAM_UNAVAILABLE
   */
  async assertCanAllocate(network: string): Promise<void> {
    const fence = this.fenceStatus();
    if (fence.kind === "fenced") throw fencedError(`allocate addresses in network "${network}"`, fence.why);
    const record = this.#options.source.network(network);
    if (!record || record.deleting) throw networkNotFound("use", network);
    for (const family of familiesOf(record)) {
      const pools = poolsOfFamily(record, family).map((pool) => pool.cidr);
      const hasFree = this.status(network).some((status) => status.free > 0 && pools.includes(status.pool));
      if (!hasFree) await this.#claims.claim([{ kind: "claim block", network, pools }]);
    }
  }

  /**
   * Records a confirmed renewal, which counts before this call returns. `atMonotonicMs`: when it was sent. If the journal fails,
   * the tick repeats the write. @throws IPAM_STALE_EPOCH
   */
  async renewed(
    atMonotonicMs: number,
    epoch: number,
    reclaimAfterMs: number = reclaimAfterDefaultMs,
  ): Promise<void> {
    const { clock } = this.#options;
    if (!this.#queue.renew({ epoch, reclaimAfterMs, atMs: Math.min(atMonotonicMs, clock.monotonicMs()) }))
      throw staleRenewal(epoch, this.#queue.state.nodeLease?.epoch);
    this.#pace.set(this.#tickMs());
    this.#checkFence();
    await waitAtMost(
      clock,
      renewalWriteMs,
      this.#queue.run({ kind: "renewed" }).catch(() => undefined),
    );
  }

  /**
   * Enters a new epoch and drops blocks, leases and quarantines of the old one. Returns the leases whose
   * endpoints must be removed now. @throws IPAM_UNAVAILABLE
   */
  async fence(
    epoch: number,
    reclaimAfterMs: number = reclaimAfterDefaultMs,
  ): Promise<readonly AddressLease[]> {
    return answerOf(await this.#submit({ kind: "fence", epoch, reclaimAfterMs })) ?? [];
  }

  /**
   * Enters or continues an epoch of the same store, with the addresses that nobody has taken. `unconfirmed` has the prefixes of
   * those `heldClaims` that the store does not know. Returns the leases with another owner, whose endpoints must be removed now. After a
   * failure, the addresses in doubt stay unusable until a later call succeeds. A call that changes nothing needs no disk.
   * @throws IPAM_UNAVAILABLE, IPAM_STALE_EPOCH, IPAM_RECOVERING, IPAM_CONTENDED
   */
  async enter(
    epoch: number,
    reclaimAfterMs: number,
    unconfirmed: readonly (Cidr | Ip)[] = [],
  ): Promise<readonly AddressLease[]> {
    const { nodeLease, blocks, statics } = this.#queue.state;
    const goesOn = nodeLease?.epoch === epoch && nodeLease.nextEpoch === undefined;
    if (!goesOn && (!nodeLease || blocks.size + statics.size === 0)) return this.fence(epoch, reclaimAfterMs);
    await this.concede({ prefixes: unconfirmed, taken: [] });
    if (!goesOn) await this.#queue.run({ kind: "begin regain", epoch });
    this.#checkFence();
    const taken = await this.#claims.regain(epoch);
    const lost: AddressLease[] = [];
    while (isEntering(this.#queue.state, epoch, taken))
      lost.push(
        ...(answerOf(await this.#queue.run({ kind: "end regain", epoch, reclaimAfterMs, taken })) ?? []),
      );
    return lost;
  }

  /** Stops using the claims, and drops the taken addresses, whose endpoints must then be removed. @throws IPAM_UNAVAILABLE */
  async concede(concession: Concession): Promise<void> {
    const inSteps = <T>(all: readonly T[]) =>
      Map.groupBy(all, (_, at) => Math.floor(at / changesPerStepMax)).values();
    await Promise.all(
      inSteps(concession.prefixes).map((prefixes) => this.#queue.run({ kind: "void", prefixes })),
    );
    await Promise.all(inSteps(concession.taken).map((taken) => this.#queue.run({ kind: "taken", taken })));
  }

  /** Records a confirmed join: enters the epoch if it is another one, then counts as a renewal. */
  async joined(
    atMonotonicMs: number,
    nodeLease: { readonly epoch: number; readonly reclaimAfterMs: number },
  ): Promise<readonly AddressLease[]> {
    const gone = await this.enter(nodeLease.epoch, nodeLease.reclaimAfterMs);
    await this.renewed(atMonotonicMs, nodeLease.epoch, nodeLease.reclaimAfterMs);
    return gone;
  }

  /** Releases empty blocks, but keeps one in a pool where the node would otherwise have no free address. */
  async releaseIdleBlocks(network?: string): Promise<void> {
    await this.#submit({ kind: "surrender", network, keep: 1, kept: this.#kept() });
  }

  /**
   * Releases every empty block of the network, because another node needs one. Resolves when the servers have
   * been notified.
   */
  async surrenderEmptyBlocks(network: string): Promise<void> {
    await this.#submit({ kind: "surrender", network, keep: 0 });
  }

  /** Ends quarantines, retries releases and reports an expired node lease. Also called by its own timer. */
  async tick(): Promise<void> {
    this.#checkFence();
    const fence = this.fenceStatus();
    if (fence.kind === "fenced" && fence.why === "expired") this.#options.onExpired?.();
    await this.#submit({ kind: "tick", removed: this.remains().blocks });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #hasFree(network: string, addresses: ReadonlySet<Ip>): boolean {
    return addresses.values().some((ip) => {
      const block = blockHolding(this.#queue.state, ip);
      return block?.claim.network === network && cellOf(block, ip) === "free";
    });
  }

  #holding(quarantineMs: number): ReadonlySet<string> | undefined {
    const nowMs = this.#options.clock.monotonicMs();
    const networks = new Set(this.#holds());
    if (networks.size > 0) this.#held = { networks, untilMs: nowMs + quarantineMs };
    return this.#held && nowMs < this.#held.untilMs ? this.#held.networks : undefined;
  }

  #tickMs(): number {
    const { reclaimAfterMs = reclaimAfterDefaultMs } = this.#queue.state.nodeLease ?? {};
    return Math.min(tickIntervalMs, Math.ceil(marginOf(reclaimAfterMs) / 4));
  }

  #checkFence(): void {
    const isOpen = this.fenceStatus().kind === "open";
    if (this.#wasOpen && !isOpen) this.#options.onFenced?.(this.leases());
    this.#wasOpen = isOpen;
  }

  /** Checks the node lease again after the journal's write, which may have taken longer than the lease. */
  #stillOurs(request: AllocateRequest, leases: readonly AddressLease[]): readonly AddressLease[] {
    const fence = this.fenceStatus();
    const action = `allocate address in network "${request.network}" for ${showOwner(request.owner)}`;
    if (fence.kind === "fenced") throw fencedError(action, fence.why);
    if (leases.some((lease) => lease.epoch !== fence.epoch)) throw fencedError(action, "not renewed");
    return leases;
  }

  /** Runs a step and makes the releases in its effects. */
  async #submit(input: NodeInput): Promise<readonly NodeEffect[]> {
    const effects = await this.#queue.run(input);
    await this.#claims.release(effects);
    return effects;
  }
}

function answerOf(effects: readonly NodeEffect[]): readonly AddressLease[] | undefined {
  for (const effect of effects) {
    if (effect.kind === "refuse") throw effect.error;
    if (effect.kind === "answer") return effect.leases;
  }
  return undefined;
}

function staleRenewal(epoch: number, currentEpoch: number | undefined): FabricError {
  return new FabricError(
    "IPAM_STALE_EPOCH",
    `renew epoch ${epoch}: this node is in ${currentEpoch === undefined ? "none" : `epoch ${currentEpoch}`}; fence it into the new epoch first`,
    { details: { epoch, ...(currentEpoch !== undefined && { currentEpoch }) } },
  );
}

function outrun(request: AllocateRequest): FabricError {
  return new FabricError(
    "IPAM_CONTENDED",
    `allocate address in network "${request.network}" for ${showOwner(request.owner)}: concurrent requests used up ${claimsPerAllocationMax} new blocks; try again`,
  );
}
