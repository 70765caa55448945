/**
 * Ends leases by the given clock. A keep-alive only moves a deadline, which is checked when it comes near, so a
 * keep-alive needs no timer. Checks at about the same time share one timer. Only a lease that was not kept alive and is
 * close to its end gets its own timer.
 *
 * Always holds: `expire` is called once per lease, within a millisecond of its TTL having passed since the last
 * keep-alive, unless the leases are held.
 */
import { type Clock, type Deadline, Deadlines, type Due, type Timer } from "../../base/clock/index.ts";
import type { Lease } from "../store.ts";

/** Fractions of the TTL: the remaining time at which a lease gets its own timer, and how much earlier it is checked. */
const lastPart = 1 / 16;
const earlier = 1 / 32;
/** Time that a lease has at least after a hold, if its TTL is that long. */
const afterHoldMs = 30_000;

class Entry implements Due {
  readonly #clock: Clock;
  readonly #check: Deadline;
  readonly #ttlMs: number;
  readonly #over: () => void;
  #deadlineMs = 0;
  #last: Timer | undefined;

  constructor(clock: Clock, deadlines: Deadlines, ttlMs: number, over: () => void) {
    this.#clock = clock;
    this.#check = deadlines.of(this);
    this.#ttlMs = ttlMs;
    this.#over = over;
    this.#deadlineMs = clock.monotonicMs() + ttlMs;
    this.due();
  }

  renew(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (this.#deadlineMs <= nowMs) return false;
    this.#deadlineMs = nowMs + this.#ttlMs;
    return true;
  }

  /** Also revives a lease whose time has passed. */
  extend(): void {
    const leastMs = this.#clock.monotonicMs() + Math.min(this.#ttlMs, afterHoldMs);
    if (this.#deadlineMs >= leastMs) return;
    this.#deadlineMs = leastMs;
    this.stop();
    this.due();
  }

  due(): void {
    const leftMs = this.#deadlineMs - this.#clock.monotonicMs();
    if (leftMs <= 0) this.#over();
    else if (leftMs <= this.#ttlMs * lastPart) this.#last = this.#clock.setTimer(leftMs, () => this.due());
    else this.#check.set(leftMs - this.#ttlMs * earlier);
  }

  stop(): void {
    this.#last?.cancel();
    this.#check.cancel();
  }
}

export class LeaseTimers {
  readonly #clock: Clock;
  readonly #deadlines: Deadlines;
  readonly #expire: (lease: string) => void;
  readonly #entries = new Map<string, Entry>();
  #holds = 0;

  constructor(clock: Clock, expire: (lease: string) => void) {
    this.#clock = clock;
    this.#deadlines = new Deadlines(clock);
    this.#expire = expire;
  }

  get size(): number {
    return this.#entries.size;
  }

  start({ id, ttlMs }: Lease): void {
    const over = () => {
      if (this.#holds > 0) return;
      this.#entries.delete(id);
      this.#expire(id);
    };
    this.#entries.set(id, new Entry(this.#clock, this.#deadlines, ttlMs, over));
  }

  /** Returns false when the lease has ended. */
  renew(lease: string): boolean {
    const entry = this.#entries.get(lease);
    if (this.#holds > 0) entry?.extend();
    return entry?.renew() ?? false;
  }

  /** Ends no lease until the returned function is called, after which every holder has time for a keep-alive. */
  hold(): () => void {
    this.#holds++;
    return () => {
      this.#holds--;
      for (const entry of this.#entries.values()) entry.extend();
    };
  }

  stop(lease: string): void {
    this.#entries.get(lease)?.stop();
    this.#entries.delete(lease);
  }

  close(): void {
    for (const lease of [...this.#entries.keys()]) this.stop(lease);
  }
}
