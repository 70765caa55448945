/**
 * Computes when the next pass may run, from given times only. A pass after a change waits until the burst of
 * changes is over. It also waits for as long as the last pass took, so that a large node never spends more than
 * half a core on observing.
 *
 * When another program undoes each repair, repairs are delayed increasingly after `freeRepairs` in a row; every
 * `forgiveMs` one of them is forgiven. Retries of refused operations have a separate backoff, which delays
 * nothing else.
 */
import { backoffMs } from "../../base/clock/index.ts";
export const paceDefaults = {
  /** Time to collect changes before a pass. */
  debounceMs: 10,
  /** Pause after a pass, in multiples of its duration. */
  pauseFactor: 1,
  /** Repairs in a row before they are slowed down. */
  freeRepairs: 50,
  /** Interval at which one repair is taken off that count. */
  forgiveMs: 200,
  /** First delay before a failed operation is retried. */
  retryMinMs: 100,
  /** Maximum delay. */
  backoffMaxMs: 10_000,
};

export type PaceLimits = Readonly<typeof paceDefaults>;

/** About the duration of a pass without a dump, with 10,000 remote nodes. */
const lightPassMs = 30;

export class Pace {
  readonly #limits: PaceLimits;
  #endedMs = 0;
  #lastMs = 0;
  #repairs = 0;
  /** Repairs since the last pass. */
  #between = 0;
  #refusals = 0;

  constructor(limits: Partial<PaceLimits> = {}) {
    this.#limits = { ...paceDefaults, ...limits };
  }

  /** Records a finished pass, with its numbers of completed and refused operations. */
  passed(endedMs: number, durationMs: number, done: number, refused: number): void {
    const forgiven = Math.floor((endedMs - this.#endedMs) / this.#limits.forgiveMs);
    const hasRepaired = done > 0 || this.#between > 0;
    this.#between = 0;
    this.#repairs = hasRepaired ? Math.max(0, this.#repairs - forgiven) + 1 : 0;
    this.#refusals = refused > 0 ? this.#refusals + 1 : 0;
    this.#endedMs = endedMs;
    this.#lastMs = durationMs;
  }

  /** Records a repair between two passes. */
  repaired(): void {
    this.#between += 1;
  }

  /** True while another program undoes each repair. */
  get isSlowed(): boolean {
    return this.#repairs + this.#between > this.#limits.freeRepairs;
  }

  /** Resets the backoff of repairs, because the next change was requested. */
  forgive(): void {
    this.#repairs = 0;
    this.#refusals = 0;
  }

  /** The delay of a pass for a change that is observed now. A light pass reads no tables, so it needs a short pause at most. */
  delayMs(nowMs: number, isLight = false): number {
    const { debounceMs, pauseFactor, freeRepairs } = this.#limits;
    const costMs = isLight ? Math.min(this.#lastMs, lightPassMs) : this.#lastMs;
    const pauseMs = this.#spaced(Math.max(debounceMs, pauseFactor * costMs), this.#repairs - freeRepairs);
    return Math.max(debounceMs, this.#endedMs + pauseMs - nowMs);
  }

  /** The delay before refused operations are retried; undefined when there are none. */
  retryMs(): number | undefined {
    if (this.#refusals === 0) return undefined;
    const { retryMinMs, pauseFactor } = this.#limits;
    return this.#spaced(Math.max(retryMinMs, pauseFactor * this.#lastMs), this.#refusals - 1);
  }

  #spaced(delayMs: number, doublings: number): number {
    return backoffMs(delayMs, this.#limits.backoffMaxMs, doublings);
  }
}
