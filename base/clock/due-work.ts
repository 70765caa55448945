/**
 * The passes that loops still owe to earlier requests. Every `Runner` counts them here, so that a process can say when it has
 * settled (docs/internals/invariants.md#barrier).
 *
 * Always holds: a caller waits only for the requests before its call, so a loop that is never idle does not hold it.
 */
import type { Clock } from "./clock.ts";

/** A pass that takes longer usually waits for another system, such as a Docker Engine that hangs. */
export const slowPassMs = 3000;

export interface DueOptions {
  readonly action: string;
  readonly clock: Clock;
  /** True if `heddle wait` promises the result of the work. It then also waits for slow passes, and for a retry to succeed. */
  readonly isPromised?: boolean | undefined;
}

export interface DueWork {
  readonly action: string;
  /** `slow`: the pass is still owed, but it or one just before it has taken more than `slowPassMs`. */
  state(): "due" | "slow" | "done";
}

/** By clock, as `failingWork`. */
const owing = new WeakMap<Clock, Set<Requests>>();

/** Returns the work with this clock that was requested and has not ended. */
export function dueWork(clock: Clock): readonly DueWork[] {
  return [...(owing.get(clock) ?? [])].map((requests) => requests.soFar());
}

export class Requests {
  readonly #options: DueOptions;
  #made = 0;
  #served = 0;
  /** Since the first open request, or since the end of the last pass if that is later. */
  #owedSinceMs = 0;
  #wasSlow = false;

  constructor(options: DueOptions) {
    this.#options = options;
  }

  get count(): number {
    return this.#made;
  }

  add(): void {
    if (this.#made++ > this.#served) return;
    const { clock } = this.#options;
    // A loop that has rested since its slow pass does not hang.
    if (clock.monotonicMs() - this.#owedSinceMs > slowPassMs) this.#wasSlow = false;
    this.#owedSinceMs = clock.monotonicMs();
    owing.set(clock, (owing.get(clock) ?? new Set<Requests>()).add(this));
  }

  /** Notes the end of a pass that began after `count` requests. */
  served(count: number): void {
    if (this.#served === this.#made) return;
    const { clock } = this.#options;
    this.#wasSlow = clock.monotonicMs() - this.#owedSinceMs > slowPassMs;
    this.#owedSinceMs = clock.monotonicMs();
    this.#served = count;
    if (count === this.#made) owing.get(clock)?.delete(this);
  }

  soFar(): DueWork {
    const { action, clock, isPromised } = this.#options;
    const count = this.#made;
    const isSlow = () => this.#wasSlow || clock.monotonicMs() - this.#owedSinceMs > slowPassMs;
    return {
      action,
      state: () => (this.#served >= count ? "done" : !isPromised && isSlow() ? "slow" : "due"),
    };
  }
}
