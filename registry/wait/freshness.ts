/**
 * Determines how current the registry's memory is (docs/internals/invariants.md#confirmed-reads). A confirmation reads the store's
 * revision and waits until the watch has delivered it. Memory then contains every write from before the confirmation began.
 *
 * Always holds: the age counts from the start of the last confirmation, so it is right before a loss is noticed. No
 * caller waits longer than `confirmTimeoutMs` and the allowance for a distant store.
 *
 * Cost: concurrent callers share one request. An idle server sends a shared store one request per `storeProbeMs`, and an
 * embedded store none.
 */

import { allowanceMs, type Clock, nextPassMs, pause, RoundTrip, type Timer } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import { type RangeOptions, RevisionWaiters, SharedRound, type Store } from "../../store/index.ts";
import type { StoreContact } from "../reads.ts";

/**
 * Maximum wait for the store to confirm the server's memory. After this time without a confirmation, waiting reads
 * fail.
 */
export const confirmTimeoutMs = 5000;
/** Interval at which an idle server has etcd or Consul confirm its memory. */
export const storeProbeMs = 1000;

/** Delay after a probe has failed. */
const retryMs = 500;
/** etcd counts all keys of a range, whatever the limit. */
const emptyPrefix = "no-keys/";
const inContact: StoreContact = { following: true, lastContactMs: 0 };

export interface FreshnessOptions {
  readonly store: Pick<Store, "range">;
  readonly clock: Clock;
  /** Whether other processes write to the store. A promise: they do from when it resolves. */
  readonly shared: boolean | Promise<void>;
  /** Ends the probes, and all waits with its reason. */
  readonly ending: AbortSignal;
  onLost(error: FabricError): void;
}

export class Freshness {
  readonly #options: FreshnessOptions;
  readonly #rounds = new SharedRound(() => this.#confirm({}));
  /** The round that callers join now, with the time limit of the first of them. */
  #next: { readonly round: Promise<void>; readonly bounded: Promise<void> } | undefined;
  readonly #waiters = new RevisionWaiters();
  readonly #roundTrip = new RoundTrip();
  #revision = 0;
  #confirmedAtMs: number;
  #contactTimeMs = 0;
  #changedAtMs = Number.NEGATIVE_INFINITY;
  #isWatching = true;
  #isShared: boolean;
  #loss = new AbortController();
  /** Runs from the first probe without an answer. */
  #silence: Timer | undefined;

  /** The registry must load the store after this call. */
  constructor(options: FreshnessOptions) {
    this.#options = options;
    this.#isShared = options.shared === true;
    if (options.shared instanceof Promise)
      detach(
        "probe the store",
        options.shared.then(() => this.#share()),
      );
    this.#confirmedAtMs = options.clock.monotonicMs();
    options.ending.addEventListener("abort", () => {
      this.#silence?.cancel();
      this.#waiters.rejectAll(options.ending.reason);
    });
  }

  /** Last revision that memory contains; 0 before the first load. */
  get revision(): number {
    return this.#revision;
  }

  get isAlwaysCurrent(): boolean {
    return !this.#isShared && this.#isWatching;
  }

  get loss(): AbortSignal {
    return this.#loss.signal;
  }

  get sinceSharedWriteMs(): number {
    return this.#options.clock.monotonicMs() - this.#changedAtMs;
  }

  /** A clock that runs only while the store confirms. An outage adds at most the time of two probes. */
  get contactTimeMs(): number {
    return this.#contactTimeMs;
  }

  contact(): StoreContact {
    if (this.isAlwaysCurrent) return inContact;
    const lastContactMs = Math.ceil(this.#ageMs());
    // An election ends the watch too. A shared store therefore gets the same time to return as a silent one.
    const isWatching = this.#isWatching || (this.#isShared && lastContactMs < this.#timeoutMs());
    const contact = { following: isWatching && !this.loss.aborted, lastContactMs };
    return this.#roundTrip.ms === 0 ? contact : { ...contact, roundTripMs: this.#roundTrip.ms };
  }

  setWatching(isWatching: boolean): void {
    if (this.isAlwaysCurrent) this.#confirmedAtMs = this.#options.clock.monotonicMs();
    this.#isWatching = isWatching;
  }

  reached(revision: number): void {
    if (this.#isShared && this.#revision > 0 && revision > this.#revision)
      this.#changedAtMs = this.#options.clock.monotonicMs();
    this.#revision = Math.max(this.#revision, revision);
    this.#waiters.reached(this.#revision);
  }

  /** Resolves when memory contains the revision. */
  async applied(revision: number, signal?: AbortSignal): Promise<void> {
    if (revision <= this.#revision) return;
    this.#options.ending.throwIfAborted();
    await this.#waiters.add(revision, signal);
  }

  /** @throws STORE_UNAVAILABLE, STORE_CLOSED, REGISTRY_CLOSED */
  confirm(): Promise<void> {
    const round = this.#rounds.join();
    if (this.#next?.round !== round) this.#next = { round, bounded: this.#inTime(() => round) };
    return this.#next.bounded;
  }

  /** Keeps the age low, and notices a loss of the store. Never rejects. */
  async probe(): Promise<void> {
    const { clock, ending: signal } = this.#options;
    let afterMs = storeProbeMs;
    while (this.#isShared && !signal.aborted) {
      const dueMs = Math.ceil(afterMs - this.#ageMs());
      if (dueMs > 0) {
        await pause(clock, dueMs, signal);
        continue;
      }
      afterMs = nextPassMs(clock, storeProbeMs);
      this.#silence ??= clock.setTimer(this.#timeoutMs(), () => this.#lose());
      await this.#confirm({ probe: true }).catch(() => pause(clock, retryMs, signal));
    }
  }

  #share(): void {
    if (this.isAlwaysCurrent) this.#confirmedAtMs = this.#options.clock.monotonicMs();
    this.#isShared = true;
    detach("probe the store", this.probe());
  }

  #timeoutMs(): number {
    return confirmTimeoutMs + allowanceMs(this.#roundTrip.ms);
  }

  #ageMs(): number {
    return this.#options.clock.monotonicMs() - this.#confirmedAtMs;
  }

  async #confirm(options: RangeOptions): Promise<void> {
    const { store, clock } = this.#options;
    const startMs = clock.monotonicMs();
    await this.#inTime(async (signal) => {
      const { revision } = await store.range(emptyPrefix, { limit: 1, keysOnly: true, ...options });
      await this.applied(revision, signal);
    });
    if (this.#isShared) this.#roundTrip.note(clock.monotonicMs() - startMs);
    const gapMs = Math.max(0, startMs - this.#confirmedAtMs);
    this.#confirmedAtMs = Math.max(this.#confirmedAtMs, startMs);
    this.#contactTimeMs += Math.min(gapMs, 2 * storeProbeMs);
    this.#silence?.cancel();
    this.#silence = undefined;
    if (this.loss.aborted) this.#loss = new AbortController();
  }

  #inTime(work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    const late = new AbortController();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const timer = this.#options.clock.setTimer(this.#timeoutMs(), () => {
      late.abort(this.#unconfirmed());
      reject(late.signal.reason);
    });
    work(late.signal).then(resolve).catch(reject);
    return promise.finally(() => timer.cancel());
  }

  #lose(): void {
    const error = this.#unconfirmed();
    this.#loss.abort(error);
    this.#options.onLost(error);
  }

  #unconfirmed(): FabricError {
    const lastContactMs = Math.ceil(this.#ageMs());
    return new FabricError(
      "STORE_UNAVAILABLE",
      `confirm the server's data: no contact with the store for ${formatDuration(lastContactMs)}; see \`heddle server ls\`, use another server, or read with ?stale or --stale`,
      { details: { lastContactMs } },
    );
  }
}
