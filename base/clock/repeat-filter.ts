/** Lets one event per kind and interval pass, and counts the others. Keeps an outage from flooding the log. */
import type { Clock } from "./clock.ts";

const intervalMs = 10_000;

export class RepeatFilter {
  readonly #clock: Clock;
  readonly #kinds = new Map<string, { readonly fromMs: number; dropped: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Calls `report` with the number of events dropped since its previous call, or drops the event.
   * @param kind one of a fixed set, such as an error code: kinds are never forgotten
   */
  pass(kind: string, report: (dropped: number) => void): void {
    const nowMs = this.#clock.monotonicMs();
    const last = this.#kinds.get(kind);
    if (last && nowMs < last.fromMs + intervalMs) {
      last.dropped++;
      return;
    }
    this.#kinds.set(kind, { fromMs: nowMs, dropped: 0 });
    report(last?.dropped ?? 0);
  }
}
