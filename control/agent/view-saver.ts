/**
 * Writes one view to the cache in the background. One write runs at a time, and later changes are merged into the next
 * one, so memory is bounded by the number of keys. An empty view that is not in the cache is not written: clients that
 * query names that do not exist must not wear out the disk.
 */
import type { Clock, Timer } from "../../base/clock/index.ts";
import type { CachedView, ViewCache } from "./view-cache.ts";
import type { ViewDelta } from "./view-mirror.ts";

export interface ViewSaverOptions {
  readonly cache: ViewCache;
  readonly clock: Clock;
  /** Delay during which changes are gathered. */
  readonly delayMs: number;
  readonly onFailure: (error: unknown) => void;
}

export class ViewSaver {
  readonly #view: string;
  readonly #options: ViewSaverOptions;
  #waiting = new Map<string, string | undefined>();
  #stamp: Omit<CachedView, "items"> | undefined;
  #writing: Promise<void> | undefined;
  #timer: Timer | undefined;
  #isCached = false;
  #isForgotten = false;

  constructor(view: string, options: ViewSaverOptions) {
    this.#view = view;
    this.#options = options;
  }

  /** Notes that the cache has the view from an earlier run. */
  restored(): void {
    this.#isCached = true;
  }

  save({ puts, deletes }: ViewDelta, stamp: Omit<CachedView, "items">): void {
    if (this.#isForgotten || (!this.#isCached && puts.size === 0)) return;
    this.#isCached = true;
    for (const key of deletes) this.#waiting.set(key, undefined);
    for (const [key, json] of puts) this.#waiting.set(key, json);
    this.#stamp = stamp;
    const { clock, delayMs } = this.#options;
    if (delayMs === 0) this.#begin();
    else
      this.#timer ??= clock.setTimer(delayMs, () => {
        this.#timer = undefined;
        this.#begin();
      });
  }

  /** Removes the view from the cache and stops saving. */
  async forget(): Promise<void> {
    this.#isForgotten = true;
    this.#timer?.cancel();
    this.#stamp = undefined;
    await this.#writing;
    if (this.#isCached) await this.#options.cache.forget(this.#view).catch(this.#options.onFailure);
  }

  /** Resolves when all changes are written. */
  async settled(): Promise<void> {
    this.#timer?.cancel();
    this.#begin();
    while (this.#writing) await this.#writing;
  }

  #begin(): void {
    this.#writing ??= this.#write().finally(() => {
      this.#writing = undefined;
    });
  }

  async #write(): Promise<void> {
    for (let stamp = this.#stamp; stamp; stamp = this.#stamp) {
      const entries = [...this.#waiting];
      this.#waiting = new Map();
      this.#stamp = undefined;
      const puts = new Map(entries.filter((entry): entry is [string, string] => entry[1] !== undefined));
      const deletes = entries.filter(([, json]) => json === undefined).map(([key]) => key);
      const { cache, onFailure } = this.#options;
      await cache.save(this.#view, { puts, deletes }, stamp).catch(onFailure);
    }
  }
}
