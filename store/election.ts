/**
 * Runs work on one of several servers at a time. Each server tries to create one key under its own lease. The server
 * that created it works until the lease ends; the others wait until the key is deleted.
 *
 * Always holds: an elected server starts its work after the key was created, and stops it before its lease can have
 * ended by its own clock. Later writes are fenced off by the store (`fenced-store.ts`).
 */
import { Attempts, type Clock, pause } from "../base/clock/index.ts";
import { isFabricError } from "../base/errors/index.ts";
import { fencedStore } from "./fenced-store.ts";
import type { Lease, Store } from "./store.ts";

export interface Work {
  /** Resolves when nothing is in progress. */
  close(): Promise<void>;
}

export interface ElectionOptions {
  readonly store: Store;
  readonly key: string;
  /** Name of this server, stored in the key. */
  readonly name: string;
  readonly clock: Clock;
  readonly ttlMs?: number;
  /** Starts the work, which must write through this store only. */
  readonly work: (store: Store) => Work;
  /** Called when a request to the store failed. The election retries it. */
  readonly onFailure: (error: unknown) => void;
}

export const electionTtlMs = 10_000;
const retryMs = 1000;

export class Election {
  readonly #options: Required<ElectionOptions>;
  readonly #ending = new AbortController();
  readonly #running: Promise<void>;
  readonly #attempts: Attempts;
  #leading = false;

  constructor(options: ElectionOptions) {
    this.#options = { ttlMs: electionTtlMs, ...options };
    this.#attempts = new Attempts({ action: "elect a server", clock: options.clock });
    this.#running = this.#run();
  }

  get leading(): boolean {
    return this.#leading;
  }

  /** Ends the work and releases the lock. */
  async close(): Promise<void> {
    this.#ending.abort();
    await this.#running;
    this.#attempts.reset();
  }

  async #run(): Promise<void> {
    const { clock, onFailure } = this.#options;
    const { signal } = this.#ending;
    while (!signal.aborted) {
      try {
        await this.#untilVacant(signal);
        if (!signal.aborted) await this.#campaign(signal);
      } catch (error) {
        if (signal.aborted) return;
        this.#attempts.failed(error);
        onFailure(error);
        await pause(clock, retryMs, signal);
      }
    }
  }

  /** Resolves when no server holds the key. */
  async #untilVacant(signal: AbortSignal): Promise<void> {
    const { store, key } = this.#options;
    const { revision, items } = await store.range(key);
    if (!items.some((item) => item.key === key)) return;
    this.#attempts.reset();
    for await (const { events } of store.watch(key, revision + 1, signal))
      if (events.some((event) => event.kind === "delete" && event.key === key)) return;
  }

  async #campaign(signal: AbortSignal): Promise<void> {
    const { store, key, name, clock, ttlMs, work } = this.#options;
    const grantedAtMs = clock.monotonicMs();
    const lease = await store.grantLease(ttlMs);
    try {
      const { succeeded, revision } = await store.txn({
        compare: [{ key, exists: false }],
        success: [{ op: "put", key, value: Buffer.from(name), lease: lease.id }],
      });
      if (!succeeded) return;
      const lost = new AbortController();
      const running = work(fencedStore(store, { key, createRevision: revision }, () => lost.abort()));
      this.#leading = true;
      this.#attempts.reset();
      try {
        await this.#hold(lease, grantedAtMs, AbortSignal.any([signal, lost.signal]));
      } finally {
        this.#leading = false;
        await running.close();
      }
    } finally {
      await store.revokeLease(lease.id).catch(() => undefined);
    }
  }

  /** Resolves when the lease has ended, or could have. */
  async #hold(lease: Lease, grantedAtMs: number, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#options;
    const heartbeatMs = lease.ttlMs / 6;
    let validUntilMs = grantedAtMs + lease.ttlMs;
    // A round takes one heartbeat of sleep and at most one for the request.
    while (!signal.aborted && clock.monotonicMs() + 2 * heartbeatMs < validUntilMs) {
      await clock.sleep(heartbeatMs, signal).catch(() => undefined);
      if (signal.aborted) return;
      const sentAtMs = clock.monotonicMs();
      try {
        // A lease that has ended fails here with its own error. If the store does not answer, the remaining time still
        // counts.
        const renewal = store.keepAlive(lease.id).then(() => {
          // The answer of a distant store counts even if it comes after this round.
          validUntilMs = Math.max(validUntilMs, sentAtMs + lease.ttlMs);
        });
        await withTimeLimit(clock, heartbeatMs, renewal);
      } catch (error) {
        if (isFabricError(error, "STORE_LEASE_NOT_FOUND")) return;
      }
    }
  }
}

/** Rejects when the answer takes longer than the limit. */
function withTimeLimit(clock: Clock, limitMs: number, answer: Promise<void>): Promise<void> {
  return new Promise((resolve, reject) => {
    const timer = clock.setTimer(limitMs, () => reject(new DOMException("too late", "TimeoutError")));
    answer
      .then(resolve)
      .catch(reject)
      .finally(() => timer.cancel());
  });
}
