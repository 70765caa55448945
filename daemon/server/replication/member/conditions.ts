/** Tells how long a condition has lasted, so that one late answer never becomes a verdict. */
import type { Clock } from "../../../../base/clock/index.ts";

export class Conditions {
  readonly #clock: Clock;
  readonly #since = new Map<string, { readonly key: string; readonly atMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns true if every call for the condition has had this key for the time. An undefined key ends the condition. */
  hasLasted(condition: string, key: string | undefined, timeMs: number): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (key === undefined) this.#since.delete(condition);
    else if (this.#since.get(condition)?.key !== key) this.#since.set(condition, { key, atMs: nowMs });
    return nowMs - (this.#since.get(condition)?.atMs ?? Number.POSITIVE_INFINITY) >= timeMs;
  }
}
