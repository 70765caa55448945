/**
 * Deletions remembered exactly; beyond that, an index may rise without a change.
 *
 * Revisions of deletions, so that an index never decreases when the newest entry is deleted. Bounded: when full, the
 * older half is dropped, and the floor rises to the newest dropped revision. The floor is a lower bound for every
 * index. Dropping half at once keeps it stable for thousands of deletions, because each rise causes one early
 * response per long-polling client.
 */
export const tombstonesMax = 16_384;

export class Tombstones {
  readonly #max: number;
  /** Sorted by revision: a key that is deleted again moves to the end. */
  readonly #revisions = new Map<string, number>();
  readonly #onForget: ((key: string) => void) | undefined;
  #floor = 1;

  constructor(options: { readonly max?: number; readonly onForget?: (key: string) => void } = {}) {
    this.#max = options.max ?? tombstonesMax;
    this.#onForget = options.onForget;
  }

  get size(): number {
    return this.#revisions.size;
  }

  get floor(): number {
    return this.#floor;
  }

  raiseFloor(revision: number): void {
    this.#floor = Math.max(this.#floor, revision);
  }

  get(key: string): number | undefined {
    return this.#revisions.get(key);
  }

  add(key: string, revision: number): void {
    this.#revisions.delete(key);
    this.#revisions.set(key, revision);
    if (this.#revisions.size > this.#max) this.#reap();
  }

  /** The entry exists again, so its own revision counts. */
  delete(key: string): boolean {
    return this.#revisions.delete(key);
  }

  #reap(): void {
    let excess = this.#revisions.size - (this.#max >>> 1);
    for (const [key, revision] of this.#revisions) {
      if (excess-- <= 0) return;
      this.#revisions.delete(key);
      this.raiseFloor(revision);
      this.#onForget?.(key);
    }
  }
}
