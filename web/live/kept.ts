/**
 * Entries that survive a reload, such as drafts. They may hold secrets, so they stay in the storage of this tab, and never
 * enter its address or history.
 *
 * Always holds: entries belong to the token under which they were made. A sign-out or another token deletes them.
 */
import { type Signal, signal } from "@preact/signals";
import { readStored, writeStored } from "./storage.ts";
import { owner } from "./token.ts";

interface Stored<T> {
  readonly owner: string;
  readonly entries: readonly (readonly [string, T])[];
}

export class Kept<T> {
  readonly all: Signal<ReadonlyMap<string, T>>;
  readonly #name: string;
  readonly #max: number;

  /** Above `max` entries, the oldest is dropped. */
  constructor(name: string, max = Number.POSITIVE_INFINITY) {
    this.#name = name;
    this.#max = max;
    const stored: Stored<T> | null = JSON.parse(readStored("sessionStorage", name) ?? "null");
    this.all = signal(new Map(stored?.entries));
    let previous = stored?.owner;
    owner.subscribe((current) => {
      if (current !== previous) this.replace([]);
      previous = current;
    });
  }

  set(key: string, value: T | undefined): void {
    const others = [...this.all.peek()].filter(([each]) => each !== key);
    this.replace(value === undefined ? others : [...others, [key, value]]);
  }

  replace(all: Stored<T>["entries"]): void {
    const entries = all.slice(-this.#max);
    this.all.value = new Map(entries);
    const stored: Stored<T> = { owner: owner.peek(), entries };
    writeStored("sessionStorage", this.#name, entries.length > 0 ? JSON.stringify(stored) : undefined);
  }
}
