/**
 * Background work that runs in passes: on request, at an interval, and again after a failure.
 *
 * Always holds: one pass runs at a time, and every request is followed by a pass that begins after it. Requests during a
 * pass share the next one. A pass replaces the one that was scheduled, so each pass must do all the work that is due.
 *
 * A request without a delay is due work (due-work.ts), for which `heddle wait` waits. A delay or the interval is not.
 *
 * Cost: at most one timer, and none while no pass is scheduled.
 */

import { detach, guarded } from "../defects/index.ts";
import { Attempts, type AttemptsOptions, type FailingWork } from "./attempts.ts";
import { backoffMs } from "./backoff.ts";
import type { Timer } from "./clock.ts";
import { type DueOptions, Requests } from "./due-work.ts";
import { nextPassMs } from "./tick.ts";

export interface RunnerOptions extends AttemptsOptions, DueOptions {
  /** `isScheduled` is true if a delay has ended, and false if only `request` caused the pass. */
  readonly pass: (isScheduled: boolean) => unknown;
  /** Delay between the end of a pass and the next one, adjusted to the clock's tick. Without it, the runner waits for a request. */
  readonly intervalMs?: number;
  /** Delay after a failed pass; default `intervalMs`. It doubles with each further failure, up to `retryMaxMs`. */
  readonly retryMs?: number;
  readonly retryMaxMs?: number;
  /** True if `request` must not shorten the delay after a failed pass. */
  readonly waitsForRetry?: boolean;
  /** Gets the number of consecutive failures too. It is not called after `close`. */
  readonly onFailure?: (error: unknown, failures: number) => void;
}

export class Runner {
  readonly #options: RunnerOptions;
  #running: Promise<void> | undefined;
  #scheduled: { readonly dueMs: number; readonly timer: Timer } | undefined;
  /** The cause of a pass that waits for the current one. */
  #queued: "request" | "schedule" | undefined;
  #isClosed = false;
  readonly #attempts: Attempts;
  readonly #requests: Requests;

  /** Runs nothing before the first call of `start`, `request` or `requestIn`. */
  constructor(options: RunnerOptions) {
    this.#options = options;
    this.#attempts = new Attempts(options);
    this.#requests = new Requests(options);
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** The last of several consecutive failures. */
  get failure(): FailingWork | undefined {
    return this.#attempts.failure;
  }

  /** Schedules the first pass, by default after one interval. Does nothing while a pass is running or scheduled. */
  start(delayMs = this.#options.intervalMs ?? 0): void {
    if (!this.#running && !this.#scheduled) this.requestIn(delayMs);
  }

  /** Starts a pass before it returns, or directly after the current pass. */
  request(): void {
    if (!this.#isClosed) this.#requests.add();
    if (this.#running) this.#queued ??= "request";
    else if (!(this.#options.waitsForRetry && this.#attempts.failures > 0 && this.#scheduled))
      this.#begin(false);
  }

  /** Schedules a pass, unless an earlier one is scheduled. A pass may call this too. */
  requestIn(delayMs: number): void {
    const { clock } = this.#options;
    const dueMs = clock.monotonicMs() + delayMs;
    if (!this.#isClosed && delayMs <= 0) this.#requests.add();
    if (this.#isClosed || (this.#scheduled && this.#scheduled.dueMs <= dueMs)) return;
    this.#scheduled?.timer.cancel();
    const timer = clock.setTimer(delayMs, () => {
      this.#scheduled = undefined;
      if (this.#running) this.#queued = "schedule";
      else this.#begin(true);
    });
    this.#scheduled = { dueMs, timer };
  }

  /** Resolves when the current pass and the one that waits for it have ended, even if further ones follow. */
  async caughtUp(): Promise<void> {
    if (this.#queued) await this.#running;
    await this.#running;
  }

  /** Resolves when no pass is running. */
  async settled(): Promise<void> {
    while (this.#running) await this.#running;
  }

  /** Starts no further pass. */
  stop(): void {
    this.#isClosed = true;
    this.#scheduled?.timer.cancel();
    this.#attempts.reset();
    this.#requests.served(this.#requests.count);
  }

  /** Stops, and resolves when the current pass has ended. */
  async close(): Promise<void> {
    this.stop();
    await this.#running;
  }

  #begin(isScheduled: boolean): void {
    detach(this.#options.action, this.#run(isScheduled));
  }

  async #run(isScheduled: boolean): Promise<void> {
    if (this.#isClosed) return;
    const { clock, pass, intervalMs, isPromised } = this.#options;
    // Set before the pass begins, because the pass may request another.
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#running = promise;
    this.#scheduled?.timer.cancel();
    this.#scheduled = undefined;
    const requests = this.#requests.count;
    try {
      await pass(isScheduled);
      this.#attempts.reset();
      if (intervalMs !== undefined) this.requestIn(nextPassMs(clock, intervalMs));
    } catch (error) {
      if (!this.#isClosed) this.#fail(error);
    }
    if (!isPromised || this.#attempts.failures === 0) this.#requests.served(requests);
    const queued = this.#queued;
    this.#queued = undefined;
    this.#running = undefined;
    if (queued === "schedule") this.#begin(true);
    else if (queued) this.request();
    resolve();
  }

  #fail(error: unknown): void {
    const { action, intervalMs, retryMs = intervalMs, retryMaxMs, onFailure } = this.#options;
    const attempts = this.#attempts;
    if (retryMs !== undefined) this.requestIn(backoffMs(retryMs, retryMaxMs ?? retryMs, attempts.failures));
    attempts.failed(error);
    if (onFailure) guarded(action, onFailure)(error, attempts.failures);
  }
}
