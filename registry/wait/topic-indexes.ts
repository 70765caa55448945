/**
 * Revision of the last change of each catalog topic. Topics without a subject are kept as tombstones. All others have
 * the index of the floor: the revision of the first load, or of the newest dropped tombstone.
 */
import { Tombstones } from "../kv/tombstones.ts";

export class TopicIndexes {
  readonly #indexes = new Map<string, number>();
  readonly #gone = new Tombstones();

  get tombstoneCount(): number {
    return this.#gone.size;
  }

  raiseFloor(revision: number): void {
    this.#gone.raiseFloor(revision);
  }

  get(key: string): number {
    return Math.max(this.#indexes.get(key) ?? this.#gone.get(key) ?? 0, this.#gone.floor);
  }

  changed(key: string, revision: number, exists: boolean): void {
    const index = Math.max(revision, this.get(key));
    if (exists) {
      this.#indexes.set(key, index);
      this.#gone.delete(key);
    } else {
      this.#indexes.delete(key);
      this.#gone.add(key, index);
    }
  }
}
