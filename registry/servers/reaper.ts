/**
 * Decides that a node or a server of a shared store is dead (docs/internals/invariants.md#pulses). Every server runs a
 * reaper. It revokes the leases of its own sessions that have ended, and deletes the records of servers whose pulse stays
 * away.
 *
 * Always holds:
 * - Nothing is removed during a stall of the store, or within `afterStallMs` after one. A pause of this process counts as
 *   a stall.
 * - A record is deleted only while it still names the missing pulse, and while that pulse is still missing. The store
 *   checks both, so several reapers may act at once.
 *
 * Cost: one watch. The records are read at the start, and when a pulse has stayed away.
 */
import { allowanceMs, type Clock, every, Runner, type Timer } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { follow, readAll, type Store, type StoreItem, type WatchBatch } from "../../store/index.ts";
import { decodeLive } from "../catalog/change-time.ts";
import { livePrefix, pulseKey, pulsesPrefix, serversPrefix } from "../keys.ts";
import type { RegistryReads } from "../reads.ts";
import { storeProbeMs } from "../wait/freshness.ts";
import { pulseLimits } from "./pulse-limits.ts";
import { decodeServer } from "./server-record.ts";

/** Records per transaction, and concurrent revocations. */
const batchMax = 50;

export interface ReaperOptions {
  readonly store: Store;
  readonly registry: Pick<RegistryReads, "contact" | "barrier">;
  readonly clock: Clock;
  /** Id of this server's pulse. */
  readonly pulse: string;
  /** Called when this server's pulse has gone. */
  readonly onMissing: () => void;
  /** Called for the first of consecutive failures. The work is retried. */
  readonly onFailure: (action: string, error: unknown) => void;
}

export class Reaper {
  readonly #options: ReaperOptions;
  /** Both hold the monotonic time at which each entry is due. */
  readonly #missingPulses = new Map<string, number>();
  readonly #releasedLeases = new Map<string, number>();
  readonly #runner: Runner;
  readonly #sampling: Timer;
  readonly #ending = new AbortController();
  #contactAtMs = Number.NEGATIVE_INFINITY;
  /** End of the time after the last stall in which nothing is removed. */
  #calmFromMs = 0;

  constructor(options: ReaperOptions) {
    const { store, clock, onFailure } = options;
    const action = "mark dead nodes and servers as down";
    this.#options = options;
    this.#runner = new Runner({
      action,
      clock,
      pass: () => this.#reap(),
      // A store that refuses these writes has refused those of a returning server too.
      retryMs: pulseLimits.pulseGraceMs,
      hasOwnStatus: true,
      onFailure: (error, failures) => failures === 1 && onFailure(action, error),
    });
    this.#noteStall();
    this.#sampling = every(storeProbeMs / 2, clock, () => this.#noteStall());
    detach(
      "follow the servers",
      follow(store, {
        prefix: pulsesPrefix,
        clock,
        signal: this.#ending.signal,
        resumes: true,
        load: () => this.#load(),
        apply: (batch) => this.#apply(batch),
      }),
    );
  }

  revokeAt(lease: string, dueMs: number): void {
    this.#releasedLeases.set(lease, dueMs);
    this.#schedule(dueMs);
  }

  close(): void {
    this.#ending.abort();
    this.#sampling.cancel();
    this.#runner.stop();
  }

  async #load(): Promise<number> {
    const { items, first } = await readAll(this.#options.store, [pulsesPrefix, livePrefix, serversPrefix]);
    const keys = new Set(items.map(({ key }) => key));
    this.#missingPulses.clear();
    for (const pulse of new Set(items.flatMap((item) => pulseOf(item) ?? [])))
      this.#note(pulse, keys.has(pulseKey(pulse)));
    return first;
  }

  #apply({ events }: WatchBatch): void {
    for (const event of events) {
      const key = event.kind === "put" ? event.item.key : event.key;
      this.#note(key.slice(pulsesPrefix.length), event.kind === "put");
    }
  }

  #note(pulse: string, exists: boolean): void {
    const { clock, onMissing } = this.#options;
    if (pulse === this.#options.pulse) {
      if (!exists) onMissing();
    } else if (exists) this.#missingPulses.delete(pulse);
    else {
      const dueMs = clock.monotonicMs() + pulseLimits.pulseGraceMs;
      this.#missingPulses.set(pulse, dueMs);
      this.#schedule(dueMs);
    }
  }

  #noteStall(): void {
    const { clock, registry } = this.#options;
    const nowMs = clock.monotonicMs();
    const { lastContactMs, roundTripMs } = registry.contact();
    const allowedMs = allowanceMs(roundTripMs);
    // With half of the allowance, every stall that ends a pulse is noticed, although a leader's allowance is half of a follower's.
    if (nowMs - this.#contactAtMs > pulseLimits.storeStallMs + allowedMs / 2)
      this.#calmFromMs = nowMs + pulseLimits.afterStallMs + allowedMs;
    this.#contactAtMs = nowMs - lastContactMs;
  }

  #schedule(dueMs: number): void {
    const atMs = Math.max(dueMs, this.#calmFromMs);
    if (Number.isFinite(atMs)) this.#runner.requestIn(Math.max(0, atMs - this.#options.clock.monotonicMs()));
  }

  /** Returns the entries that are due, or none so soon after a stall. */
  #due(entries: ReadonlyMap<string, number>): string[] {
    this.#noteStall();
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs < this.#calmFromMs) return [];
    return [...entries].filter(([, dueMs]) => dueMs <= nowMs).map(([id]) => id);
  }

  async #reap(): Promise<void> {
    const { store, registry } = this.#options;
    // A stall that has only just begun must not get a verdict into its queue.
    if (this.#due(this.#missingPulses).length + this.#due(this.#releasedLeases).length > 0)
      await registry.barrier();
    for (const pulse of this.#due(this.#missingPulses))
      if (await this.#removeRecordsOf(pulse)) this.#missingPulses.delete(pulse);
    const revoke = (lease: string) => store.revokeLease(lease).then(() => this.#releasedLeases.delete(lease));
    await Promise.all(this.#due(this.#releasedLeases).slice(0, batchMax).map(revoke));
    const times = [...this.#missingPulses.values(), ...this.#releasedLeases.values()];
    this.#schedule(times.reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY));
  }

  /** Returns false if a record has changed meanwhile. */
  async #removeRecordsOf(pulse: string): Promise<boolean> {
    const { store } = this.#options;
    const { items } = await readAll(store, [serversPrefix, livePrefix, pulseKey(pulse)]);
    if (items.some(({ key }) => key === pulseKey(pulse))) return true;
    const records = items.filter((item) => pulseOf(item) === pulse);
    for (let start = 0; start < records.length; start += batchMax) {
      const batch = records.slice(start, start + batchMax);
      const { succeeded } = await store.txn({
        compare: [
          { key: pulseKey(pulse), exists: false },
          ...batch.map(({ key, modRevision }) => ({ key, modRevision })),
        ],
        success: batch.map(({ key }) => ({ op: "delete", key })),
      });
      if (!succeeded) return false;
    }
    return true;
  }
}

function pulseOf({ key, value }: StoreItem): string | undefined {
  if (key.startsWith(livePrefix)) return decodeLive(value).pulse;
  return key.startsWith(serversPrefix) ? decodeServer(value)?.pulse : undefined;
}
