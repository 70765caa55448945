/**
 * Shared timers for many long waits, most of which are cancelled or postponed. Waits that end at about the same time
 * share one timer and are notified slightly late. One timer per wait would be expensive: with ten thousand sessions
 * renewed every few seconds, timers outlive the young generation and garbage collection takes over the process.
 */
import type { Clock, Timer } from "./clock.ts";

export interface Due {
  due(): void;
}

interface Slot {
  readonly items: Set<Due>;
  readonly timer: Timer;
}

/**
 * Maximum lateness of a notification, which is also at most a 64th of the wait. All widths are powers of two, so that
 * waits of different lengths can share slots.
 */
const slotMs = 256;
const slotsInWait = 64;

export class Deadlines {
  readonly #clock: Pick<Clock, "monotonicMs" | "setTimer">;
  readonly #slots = new Map<number, Slot>();

  constructor(clock: Pick<Clock, "monotonicMs" | "setTimer">) {
    this.#clock = clock;
  }

  /** Calls `due` after `delayMs`, or up to a 64th of it later. Returns the `atMs` that `remove` needs. */
  add(item: Due, delayMs: number): number {
    const widthMs = 2 ** Math.floor(Math.log2(Math.max(1, Math.min(slotMs, delayMs / slotsInWait))));
    const nowMs = this.#clock.monotonicMs();
    const atMs = Math.ceil((nowMs + delayMs) / widthMs) * widthMs;
    const slot = this.#slots.get(atMs);
    if (slot) slot.items.add(item);
    else this.#slots.set(atMs, { items: new Set([item]), timer: this.#arm(atMs, atMs - nowMs) });
    return atMs;
  }

  remove(item: Due, atMs: number): void {
    const slot = this.#slots.get(atMs);
    if (!slot?.items.delete(item) || slot.items.size > 0) return;
    slot.timer.cancel();
    this.#slots.delete(atMs);
  }

  #arm(atMs: number, delayMs: number): Timer {
    return this.#clock.setTimer(delayMs, () => {
      const { items } = this.#slots.get(atMs) ?? { items: new Set<Due>() };
      this.#slots.delete(atMs);
      for (const item of items) item.due();
    });
  }
}
