/**
 * Shared timers for many long waits, most of which are cancelled or postponed. Waits that end at about the same time
 * share one timer and are notified slightly late.
 *
 * Setting a deadline again allocates nothing. A timer or an entry of a set per wait would outlive V8's young generation:
 * with ten thousand sessions, that garbage causes a full collection every few minutes.
 */

import { guarded } from "../defects/index.ts";
import type { Clock, Timer } from "./clock.ts";

export interface Due {
  due(): void;
}

export interface Deadline {
  /** True from `set` until the notification or `cancel`. */
  readonly isSet: boolean;
  /** Calls `due` after `delayMs`, or up to a 64th of it later. Replaces an earlier time. */
  set(delayMs: number): void;
  cancel(): void;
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

  /** Returns a deadline that is not set yet. */
  of(item: Due): Deadline {
    return new Entry(item, this.#slotAfter);
  }

  readonly #slotAfter = (delayMs: number): Slot => {
    const widthMs = 2 ** Math.floor(Math.log2(Math.max(1, Math.min(slotMs, delayMs / slotsInWait))));
    const nowMs = this.#clock.monotonicMs();
    const atMs = Math.ceil((nowMs + delayMs) / widthMs) * widthMs;
    return this.#slots.get(atMs) ?? this.#open(atMs, atMs - nowMs);
  };

  #open(atMs: number, delayMs: number): Slot {
    const forget = () => {
      if (this.#slots.get(atMs) === slot) this.#slots.delete(atMs);
    };
    const timer = this.#clock.setTimer(delayMs, () => {
      forget();
      while (slot.first) notify(slot.first);
    });
    const slot: Slot = { first: undefined, last: undefined, timer, forget };
    this.#slots.set(atMs, slot);
    return slot;
  }
}

const notify = guarded("run a deadline", (entry: Entry) => entry.notify());

/** A doubly linked list of the entries that share a timer. */
interface Slot {
  first: Entry | undefined;
  last: Entry | undefined;
  readonly timer: Timer;
  /** Makes later entries with the same time open a new slot. */
  forget(): void;
}

class Entry implements Deadline {
  readonly #item: Due;
  readonly #slotAfter: (delayMs: number) => Slot;
  #slot: Slot | undefined;
  #previous: Entry | undefined;
  #next: Entry | undefined;

  constructor(item: Due, slotAfter: (delayMs: number) => Slot) {
    this.#item = item;
    this.#slotAfter = slotAfter;
  }

  get isSet(): boolean {
    return this.#slot !== undefined;
  }

  set(delayMs: number): void {
    this.cancel();
    const slot = this.#slotAfter(delayMs);
    this.#slot = slot;
    this.#previous = slot.last;
    if (slot.last) slot.last.#next = this;
    else slot.first = this;
    slot.last = this;
  }

  cancel(): void {
    const slot = this.#slot;
    if (!slot) return;
    if (this.#previous) this.#previous.#next = this.#next;
    else slot.first = this.#next;
    if (this.#next) this.#next.#previous = this.#previous;
    else slot.last = this.#previous;
    this.#slot = undefined;
    this.#previous = undefined;
    this.#next = undefined;
    if (slot.first) return;
    slot.timer.cancel();
    slot.forget();
  }

  notify(): void {
    this.cancel();
    this.#item.due();
  }
}
