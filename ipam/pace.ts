/** Periodic work whose interval follows the length of node leases. */
import { type Clock, every, type Timer } from "../base/clock/index.ts";

interface Job {
  readonly work: () => unknown;
  timer: Timer;
}

export class Pace {
  readonly #clock: Clock;
  readonly #jobs = new Set<Job>();
  #intervalMs: number;

  constructor(clock: Clock, intervalMs: number) {
    this.#clock = clock;
    this.#intervalMs = intervalMs;
  }

  get intervalMs(): number {
    return this.#intervalMs;
  }

  /** A new interval applies at once, so that a short lease does not wait for the end of a long interval. */
  set(intervalMs: number): void {
    if (intervalMs === this.#intervalMs) return;
    this.#intervalMs = intervalMs;
    for (const job of this.#jobs) {
      job.timer.cancel();
      job.timer = every(intervalMs, this.#clock, job.work);
    }
  }

  /** Runs the work once per interval, until `cancel`. The work must not throw. */
  repeat(work: () => unknown): Timer {
    const job = { work, timer: every(this.#intervalMs, this.#clock, work) };
    this.#jobs.add(job);
    return {
      cancel: () => {
        this.#jobs.delete(job);
        job.timer.cancel();
      },
    };
  }
}
