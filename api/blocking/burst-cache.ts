/**
 * Keeps values for the readers that arrive together after a change. The oldest values make room for new ones. One timer
 * drops all of them `sharedMs` after the first, so an idle process holds nothing.
 */
import type { Clock } from "../../base/clock/index.ts";
import { fanoutLimits } from "./limits.ts";

/** Charged per entry in addition to its key and content, which bounds the number of small entries. */
const entryBytes = 8192;

export class BurstCache<Value> {
  readonly #clock: Pick<Clock, "setTimer">;
  readonly #entries = new Map<string, { readonly value: Value; readonly bytes: number }>();
  #bytes = 0;

  constructor(clock: Pick<Clock, "setTimer">) {
    this.#clock = clock;
  }

  get(key: string): Value | undefined {
    return this.#entries.get(key)?.value;
  }

  /** Keeps the newest value whatever its size, because its reader holds it anyway. */
  set(key: string, value: Value, contentBytes: number): void {
    if (this.#entries.size === 0) this.#clock.setTimer(fanoutLimits.sharedMs, () => this.#clear());
    const bytes = entryBytes + key.length + contentBytes;
    this.#delete(key);
    for (const oldest of this.#entries.keys()) {
      if (this.#bytes + bytes <= fanoutLimits.sharedBytesMax) break;
      this.#delete(oldest);
    }
    this.#entries.set(key, { value, bytes });
    this.#bytes += bytes;
  }

  #delete(key: string): void {
    this.#bytes -= this.#entries.get(key)?.bytes ?? 0;
    this.#entries.delete(key);
  }

  #clear(): void {
    this.#entries.clear();
    this.#bytes = 0;
  }
}
