/**
 * Writes one view to the cache in the background. One write runs at a time, and later changes are merged into the next
 * one, so memory is bounded by the number of keys. An empty view that is not in the cache is not written: clients that
 * query names that do not exist must not wear out the disk.
 */
import { type Clock, Runner } from "../../base/clock/index.ts";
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
  readonly #runner: Runner;
  #waiting = new Map<string, string | undefined>();
  #stamp: Omit<CachedView, "items"> | undefined;
  #isCached = false;

  constructor(view: string, options: ViewSaverOptions) {
    this.#view = view;
    this.#options = options;
    this.#runner = new Runner({ action: "save a view", clock: options.clock, pass: () => this.#write() });
  }

  /** Notes that the cache has the view from an earlier run. */
  restored(): void {
    this.#isCached = true;
  }

  save({ puts, deletes }: ViewDelta, stamp: Omit<CachedView, "items">): void {
    if (this.#runner.isClosed || (!this.#isCached && puts.size === 0)) return;
    this.#isCached = true;
    for (const key of deletes) this.#waiting.set(key, undefined);
    for (const [key, json] of puts) this.#waiting.set(key, json);
    this.#stamp = stamp;
    const { delayMs } = this.#options;
    if (delayMs === 0) this.#runner.request();
    else this.#runner.requestIn(delayMs);
  }

  /** Removes the view from the cache and stops saving. */
  async forget(): Promise<void> {
    this.#stamp = undefined;
    await this.#runner.close();
    if (this.#isCached) await this.#options.cache.forget(this.#view).catch(this.#options.onFailure);
  }

  /** Resolves when all changes are written. */
  settled(): Promise<void> {
    this.#runner.request();
    return this.#runner.settled();
  }

  async #write(): Promise<void> {
    for (let stamp = this.#stamp; stamp; stamp = this.#stamp) {
      const entries = [...this.#waiting];
      this.#waiting = new Map();
      this.#stamp = undefined;
      const puts = new Map(entries.filter((entry): entry is [string, string] => entry[1] !== undefined));
      const deletes = entries.filter(([, json]) => json === undefined).map(([key]) => key);
      const { cache, onFailure } = this.#options;
      await cache.save(this.#view, { puts, deletes }, stamp).catch((error: unknown) => {
        // Without these changes, the next write would give an incomplete view a newer stamp.
        this.#waiting = new Map([...entries, ...this.#waiting]);
        onFailure(error);
      });
    }
  }
}
