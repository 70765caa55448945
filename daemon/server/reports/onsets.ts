/** Remembers since when each of several conditions has held. */

export class Onsets {
  #sinceMs: Map<string, number | undefined> | undefined;

  /** Sets the conditions that hold now. Those of the first call began at an unknown time. */
  update(keys: readonly string[], nowMs: number): void {
    const onsetMs = this.#sinceMs && nowMs;
    this.#sinceMs ??= new Map();
    keepOnly(this.#sinceMs, keys);
    for (const key of keys) if (!this.#sinceMs.has(key)) this.#sinceMs.set(key, onsetMs);
  }

  has(key: string): boolean {
    return this.#sinceMs?.has(key) ?? false;
  }

  /** Returns the optional field `sinceMs`. */
  of(key: string): { readonly sinceMs?: number } {
    const sinceMs = this.#sinceMs?.get(key);
    return sinceMs === undefined ? {} : { sinceMs };
  }
}

/**
 * Removes all other keys. A new map at each update would live long enough to reach the old generation, and with ten
 * thousand nodes would cause a full garbage collection every minute.
 */
export function keepOnly(map: Map<string, unknown>, keys: readonly string[]): void {
  if (map.size === 0) return;
  const kept = new Set(keys);
  for (const key of map.keys()) if (!kept.has(key)) map.delete(key);
}
