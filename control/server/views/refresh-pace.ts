/**
 * When views are computed again after a change: in the next turn of the event loop, while that is cheap. Under a stream
 * of changes, such as all agents reconnecting, the next refresh waits for four times the duration of the last one, at
 * most `refreshPauseMaxMs`. Refreshes then take a fifth of the time, as long as one takes less than an eighth of a second.
 * Changes in between are computed once.
 */
import type { Clock } from "../../../base/clock/index.ts";

const restFactor = 4;
export const refreshPauseMaxMs = 500;

export class RefreshPace {
  readonly #clock: Clock;
  readonly #refresh: () => void;
  #asked: PromiseWithResolvers<void> | undefined;
  #notBeforeMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, refresh: () => void) {
    this.#clock = clock;
    this.#refresh = refresh;
  }

  /** Schedules a refresh; further calls until it runs have no effect. */
  ask(): void {
    if (this.#asked) return;
    this.#asked = Promise.withResolvers();
    const restMs = this.#notBeforeMs - this.#clock.monotonicMs();
    if (restMs > 0) this.#clock.setTimer(restMs, () => this.#run());
    else setImmediate(() => this.#run());
  }

  /** Resolves when the scheduled refresh is done. */
  settled(): Promise<void> {
    return this.#asked?.promise ?? Promise.resolve();
  }

  #run(): void {
    const asked = this.#asked;
    this.#asked = undefined;
    const startMs = this.#clock.monotonicMs();
    this.#refresh();
    const endMs = this.#clock.monotonicMs();
    this.#notBeforeMs = endMs + Math.min(refreshPauseMaxMs, (endMs - startMs) * restFactor);
    asked?.resolve();
  }
}
