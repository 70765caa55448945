/**
 * Tracks the age of the connected server's data. A server that has lost its store reports this beside each heartbeat,
 * and right after it welcomes a node. The first heartbeat without such a report means that the store is reachable
 * again.
 */
import type { Clock } from "../../base/clock/index.ts";

export class StoreContact {
  readonly #clock: Clock;
  /** Monotonic time. */
  #lostAtMs: number | undefined;
  #isReported = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Time since the server's last contact with its store; undefined while the store is reachable. */
  get silentMs(): number | undefined {
    return this.#lostAtMs === undefined ? undefined : this.#clock.monotonicMs() - this.#lostAtMs;
  }

  /** Returns true if the loss was not known yet. */
  lost(silentMs: number): boolean {
    const isNew = this.#lostAtMs === undefined;
    this.#isReported = true;
    this.#lostAtMs ??= this.#clock.monotonicMs() - silentMs;
    return isNew;
  }

  /** Returns true if the server has just regained its store. */
  heartbeat(): boolean {
    const isBack = this.#lostAtMs !== undefined && !this.#isReported;
    if (isBack) this.#lostAtMs = undefined;
    this.#isReported = false;
    return isBack;
  }

  /** Forgets the state, because it does not apply to another connection. */
  reset(): void {
    this.#lostAtMs = undefined;
    this.#isReported = false;
  }
}
