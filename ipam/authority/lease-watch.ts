/**
 * Counts how long each node lease has not been renewed, from a server's periodic looks at the stored leases.
 *
 * Invariant: the count never exceeds the time since the renewal, on the servers' monotonic clocks. It starts when this
 * process first sees the renewal, or at the count that a server has stored for that same renewal. Everything else only
 * omits time, which delays a reclaim and is therefore safe:
 * - A long gap between two looks counts as a short one, because the server slept or had lost its store.
 * - Time in which the server has no contact with any node does not count, because the server may be the one that is cut off.
 *
 * The count is stored about once per hour, so that servers which restart every week still end a lease of two weeks.
 */
import type { Clock } from "../../base/clock/index.ts";
import { Pace } from "../pace.ts";
import type { NodeLease } from "../plan/claims.ts";
import { nodeLeaseKey } from "./reclaim.ts";

/** The nodes that are alive: none, only the one on the server's own machine, or also others. */
export type Contact = "none" | "own node" | "other nodes";

/** Maximum interval between checks for expired node leases; at most a tenth of the shortest lease. */
export const reclaimEveryMs = 60_000;
/** Interval at which the silence of a node is stored; at most a quarter of its lease. */
export const silenceStoredEveryMs = 3600 * 1000;
/** Maximum number of intervals that count between two looks. */
const gapIntervalsMax = 3;

export interface WatchedLease {
  readonly record: NodeLease;
  readonly isRetired: boolean;
}

export class NodeLeaseWatch {
  /** The interval of the looks. */
  readonly pace: Pace;
  readonly #clock: Clock;
  readonly #contact: (() => Contact) | undefined;
  #seen = new Map<string, { readonly renewal: number; readonly silentMs: number }>();
  #lookedAtMs: number;

  /** Without `contact`, all time counts. */
  constructor(clock: Clock, contact: (() => Contact) | undefined) {
    this.#clock = clock;
    this.#contact = contact;
    this.#lookedAtMs = clock.monotonicMs();
    this.pace = new Pace(clock, reclaimEveryMs);
  }

  /** Shortens the interval for a lease that the next look will find. */
  expect(reclaimAfterMs: number): void {
    this.pace.set(Math.min(this.pace.intervalMs, intervalFor(reclaimAfterMs)));
  }

  /** Advances the counts. `shortestMs`: the shortest `reclaimAfterMs` that a new lease may get. */
  look(leases: readonly WatchedLease[], shortestMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    const contact = this.#contact?.() ?? "other nodes";
    const gapMaxMs = this.#contact ? gapIntervalsMax * this.pace.intervalMs : Number.POSITIVE_INFINITY;
    const passedMs = Math.min(nowMs - this.#lookedAtMs, gapMaxMs);
    this.#lookedAtMs = nowMs;
    this.#seen = new Map(
      leases.map((lease) => {
        const { record } = lease;
        const key = nodeLeaseKey(record);
        const seen = this.#seen.get(key);
        const countedMs =
          seen?.renewal === record.renewal ? seen.silentMs + (counts(lease, contact) ? passedMs : 0) : 0;
        return [key, { renewal: record.renewal, silentMs: Math.max(countedMs, storedSilenceMs(record)) }];
      }),
    );
    const leastMs = leases.reduce((ms, { record }) => Math.min(ms, record.reclaimAfterMs), shortestMs);
    this.pace.set(intervalFor(leastMs));
  }

  isExpired(nodeLease: NodeLease): boolean {
    return this.#silentMs(nodeLease) >= nodeLease.reclaimAfterMs;
  }

  /** Returns the lease with its current count if that is due to be stored. */
  withSilence(nodeLease: NodeLease): NodeLease | undefined {
    const ms = Math.floor(this.#silentMs(nodeLease));
    if (ms - storedSilenceMs(nodeLease) < Math.min(silenceStoredEveryMs, nodeLease.reclaimAfterMs / 4))
      return undefined;
    return { ...nodeLease, silence: { renewal: nodeLease.renewal, ms } };
  }

  #silentMs(nodeLease: NodeLease): number {
    const seen = this.#seen.get(nodeLeaseKey(nodeLease));
    return seen?.renewal === nodeLease.renewal ? seen.silentMs : 0;
  }
}

/**
 * The server's own node does not show that the network works. It is enough for nodes that are not expected to renew, so
 * that a single host still frees the blocks of forgotten nodes, and of an autoscaling group that has shrunk to nothing.
 */
function counts({ record, isRetired }: WatchedLease, contact: Contact): boolean {
  return contact === "other nodes" || (contact === "own node" && (isRetired || record.isEphemeral === true));
}

/** A count holds only for the renewal that it names. */
function storedSilenceMs({ renewal, silence }: NodeLease): number {
  return silence?.renewal === renewal ? silence.ms : 0;
}

function intervalFor(reclaimAfterMs: number): number {
  return Math.min(reclaimEveryMs, Math.ceil(reclaimAfterMs / 10));
}
