/**
 * When views are computed again after a change: in the next turn of the event loop, while that is cheap. Under a stream
 * of changes, such as all agents reconnecting, the next refresh waits for four times the duration of the last one, at
 * most `refreshPauseMaxMs`. Refreshes then take a fifth of the time, as long as one takes less than an eighth of a second.
 * Changes in between are computed once.
 */
import type { Clock } from "../../../base/clock/index.ts";
import { guarded } from "../../../base/defects/index.ts";

const pauseFactor = 4;
export const refreshPauseMaxMs = 500;

export class RefreshPace {
  readonly #clock: Clock;
  readonly #refresh: () => void;
  #scheduled: PromiseWithResolvers<void> | undefined;
  #notBeforeMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, refresh: () => void) {
    this.#clock = clock;
    this.#refresh = guarded("update a view", refresh);
  }

  /** Schedules a refresh; further calls until it runs have no effect. */
  schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = Promise.withResolvers();
    const pauseMs = this.#notBeforeMs - this.#clock.monotonicMs();
    if (pauseMs > 0) this.#clock.setTimer(pauseMs, () => this.#run());
    else setImmediate(() => this.#run());
  }

  /** Resolves when the scheduled refresh is done. */
  settled(): Promise<void> {
    return this.#scheduled?.promise ?? Promise.resolve();
  }

  #run(): void {
    const scheduled = this.#scheduled;
    this.#scheduled = undefined;
    const startMs = this.#clock.monotonicMs();
    this.#refresh();
    const endMs = this.#clock.monotonicMs();
    this.#notBeforeMs = endMs + Math.min(refreshPauseMaxMs, (endMs - startMs) * pauseFactor);
    scheduled?.resolve();
  }
}
