/** Remembers since when each of several conditions has held. */

export class Onsets {
  #sinceMs: ReadonlyMap<string, number | undefined> | undefined;

  /** Sets the conditions that hold now. Those of the first call began at an unknown time. */
  update(keys: readonly string[], nowMs: number): void {
    const before = this.#sinceMs;
    this.#sinceMs = new Map(keys.map((key) => [key, !before || before.has(key) ? before?.get(key) : nowMs]));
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
