/**
 * Base class of the engines that hold their whole state in this process: limits, reads, watches and leases on top of
 * the pure core. An engine adds `submit`, which defines when a step is complete.
 *
 * Always holds: reads and watches see only `committed`; a lease's timer runs while the lease is committed; an expiry
 * that the engine refused is retried. No lease ends while a large step keeps the process from reading keep-alives.
 */
import { randomUUID } from "node:crypto";
import { type Clock, systemClock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type {
  Lease,
  RangeOptions,
  RangeResult,
  Replacement,
  Store,
  Txn,
  TxnResult,
  WatchBatch,
} from "../store.ts";
import { LeaseTimers } from "./lease-timers.ts";
import { checkItems, checkTxn, defaultStoreLimits, newLease, type StoreLimits } from "./limits.ts";
import type { StoreOptions } from "./options.ts";
import {
  applyGrant,
  applyLeaseEnd,
  applyReplacement,
  applyTxn,
  emptyState,
  isReadOnly,
  readRange,
  type Step,
  type StoreState,
} from "./state.ts";
import { WatchHub } from "./watch-hub.ts";

/** Delay before an expiry that the engine refused is retried. */
const expireRetryMs = 1000;
/** Events from which a step and its readers can occupy the process for a noticeable part of a TTL. */
const largeStepEvents = 10_000;

/** The lease changes of a step, for engines that persist them. */
export interface LeaseChange {
  readonly leaseGranted?: Lease;
  readonly leaseEnded?: string;
}

export abstract class StateStore implements Store {
  abstract readonly id: string;
  protected readonly limits: StoreLimits;
  protected readonly newId: () => string;
  protected readonly hub: WatchHub;
  readonly #clock: Clock;
  readonly #leases: LeaseTimers;
  #closing: Promise<void> | undefined;

  constructor(options: StoreOptions, state: StoreState) {
    this.limits = { ...defaultStoreLimits, ...options.limits };
    this.newId = options.newId ?? randomUUID;
    this.#clock = options.clock ?? systemClock;
    this.hub = new WatchHub(this.limits, state.revision, state.revision === emptyState.revision);
    this.#leases = new LeaseTimers(this.#clock, (lease) => this.#expire(lease));
    state.leases.scan("", (_, lease) => {
      this.#leases.start(lease);
      return true;
    });
  }

  /** The state that can no longer be undone. */
  protected abstract get committed(): StoreState;
  /** Applies the step on top of everything submitted before; resolves when it is committed and published. */
  protected abstract submit<Result>(
    apply: (state: StoreState) => Step<Result>,
    lease?: LeaseChange,
  ): Promise<Result>;
  /** The reason why no more writes are possible; expiries stop then, too. */
  protected abstract get broken(): boolean;
  /** Completes submitted steps and releases the engine. */
  protected abstract finish(): Promise<void>;

  async range(prefix: string, options?: RangeOptions): Promise<RangeResult> {
    this.#assertOpen(`range "${prefix}"`);
    return readRange(this.committed, prefix, options);
  }

  async txn(txn: Txn): Promise<TxnResult> {
    this.#assertOpen("store transaction");
    checkTxn(txn, this.limits);
    if (isReadOnly(txn)) return applyTxn(this.committed, txn, this.limits).result;
    return this.#submitOfAnySize((state) => applyTxn(state, txn, this.limits));
  }

  async replace(replacement: Replacement): Promise<number> {
    this.#assertOpen("replace the content of the store");
    checkItems(replacement, this.limits);
    return this.#submitOfAnySize((state) => applyReplacement(state, replacement, this.limits));
  }

  watch(prefix: string, fromRevision: number, signal: AbortSignal): AsyncIterable<WatchBatch> {
    return this.hub.watch(prefix, fromRevision, signal);
  }

  async grantLease(ttlMs: number): Promise<Lease> {
    this.#assertOpen("grant lease");
    const leaseGranted = newLease(this.newId(), ttlMs, this.limits);
    const lease = await this.submit((state) => applyGrant(state, leaseGranted, this.limits), {
      leaseGranted,
    });
    if (!this.#closing) this.#leases.start(lease);
    return lease;
  }

  async keepAlive(lease: string): Promise<void> {
    this.#assertOpen(`keep lease ${lease} alive`);
    if (!this.#leases.renew(lease)) throw leaseEnded(lease);
  }

  async revokeLease(lease: string): Promise<void> {
    this.#assertOpen(`revoke lease ${lease}`);
    await this.submit((state) => applyLeaseEnd(state, lease), { leaseEnded: lease });
    this.#leases.stop(lease);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#leases.close();
    this.hub.close();
    await this.finish();
  }

  async #submitOfAnySize<Result>(apply: (state: StoreState) => Step<Result>): Promise<Result> {
    let release: (() => void) | undefined;
    try {
      return await this.submit((state) => {
        const step = apply(state);
        if (step.events.length >= largeStepEvents) release = this.#leases.hold();
        return step;
      });
    } finally {
      // The watches apply the step before the next timer runs.
      if (release) this.#clock.setTimer(0, release);
    }
  }

  #expire(lease: string): void {
    this.#submitExpiry(lease).catch(() => {
      if (this.#closing || this.broken) return;
      this.#clock.setTimer(expireRetryMs, () => this.#expire(lease));
    });
  }

  async #submitExpiry(lease: string): Promise<void> {
    if (this.#closing) return;
    await this.submit((state) => applyLeaseEnd(state, lease), { leaseEnded: lease });
  }

  #assertOpen(action: string): void {
    if (this.#closing) throw storeClosed(action);
  }
}

export function storeClosed(action: string): FabricError {
  return new FabricError("STORE_CLOSED", `${action}: the store is closed; open it again`);
}

export function leaseEnded(lease: string): FabricError {
  return new FabricError(
    "STORE_LEASE_NOT_FOUND",
    `keep lease ${lease} alive: the lease has expired; grant a new one`,
    { details: { lease } },
  );
}
