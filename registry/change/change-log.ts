/**
 * Recent changes, for readers that follow a part of them from a given revision. A reader is a cursor into one shared,
 * bounded log and has no queue of its own. Ten thousand slow readers therefore delay nothing, and a reader that falls
 * behind the log receives an error.
 *
 * Always holds: a cursor returns every change under its prefix after its position once, sorted by revision and path,
 * or fails with REGISTRY_COMPACTED. A cursor that has read everything sleeps until a change concerns it; sleeping
 * does not count as lag. Cost: each change looks up the prefixes of sleeping cursors, once per distinct length.
 */
import { FabricError } from "../../base/errors/index.ts";
import { partitionPoint } from "../../base/search/index.ts";
import { PrefixTable } from "../wait/prefix-table.ts";
import type { Change, ChangeBatch } from "./change.ts";

/** Changes from which event streams can resume. */
export const changesMax = 20_000;
/** Maximum size of keys and values in the log. The store's own history shares this memory. */
export const changeBytesMax = 32 * 1024 * 1024;

/** A position after a whole revision, or after the first `seen` changes in it that the reader follows. */
export interface ChangePosition {
  readonly revision: number;
  readonly seen?: number;
}

/** For a single reader, which calls `take` until it returns undefined, then `wait`. */
export interface ChangeCursor {
  /** All changes up to this revision have been read. */
  readonly revision: number;
  /**
   * Returns the next changes; `seen` is the number of earlier changes in the same revision. @throws
   * REGISTRY_COMPACTED
   */
  take(): (ChangeBatch & { readonly seen: number }) | undefined;
  /** Resolves when there may be changes to read. */
  wait(): Promise<void>;
  /** Ends the current wait. */
  interrupt(): void;
  close(): void;
}

/** Takes the place of a dropped batch, so that its memory is free before the array is shortened. */
const dropped: ChangeBatch = { revision: 0, changes: [] };

export class ChangeLog {
  readonly #changesMax: number;
  readonly #bytesMax: number;
  /** Sorted by revision; the first `#head` batches are already dropped. */
  #batches: ChangeBatch[] = [];
  #head = 0;
  #changes = 0;
  #bytes = 0;
  #revision = 0;
  #floor = 0;
  readonly #sleepers = new PrefixTable<Set<Cursor>>();

  constructor(limits: { readonly changesMax?: number; readonly changeBytesMax?: number } = {}) {
    this.#changesMax = limits.changesMax ?? changesMax;
    this.#bytesMax = limits.changeBytesMax ?? changeBytesMax;
  }

  get revision(): number {
    return this.#revision;
  }

  /** Oldest revision that is complete here. A reader that has seen the previous revision can continue. */
  get floor(): number {
    return this.#floor;
  }

  /** Starts again at `revision`, because individual changes up to it are unknown. */
  reset(revision: number): void {
    this.#batches = [];
    this.#head = 0;
    this.#changes = 0;
    this.#bytes = 0;
    this.#revision = Math.max(revision, this.#revision);
    this.#floor = this.#revision + 1;
    for (const cursors of [...this.#sleepers.values()]) for (const cursor of [...cursors]) cursor.wake(0);
  }

  append(revision: number, changes: readonly Change[]): void {
    this.#revision = Math.max(revision, this.#revision);
    if (changes.length === 0 || revision < this.#floor) return;
    this.#batches.push({ revision, changes });
    this.#changes += changes.length;
    this.#bytes += bytesOf(changes);
    this.#trim();
    if (this.#sleepers.size === 0) return;
    for (const { path } of changes)
      for (const prefix of this.#sleepers.prefixesOf(path))
        for (const cursor of [...(this.#sleepers.get(prefix) ?? [])]) cursor.wake(revision);
  }

  follow(prefix: string, after: ChangePosition): ChangeCursor {
    return new Cursor(this, prefix, after);
  }

  /** Returns the first batch from `revision` on, reduced to the prefix. @throws REGISTRY_COMPACTED */
  first(prefix: string, revision: number): ChangeBatch | undefined {
    if (revision < this.#floor) {
      throw new FabricError(
        "REGISTRY_COMPACTED",
        `follow changes after revision ${Math.max(0, revision - 1)}: the history starts at revision ${this.#floor}; start again without a revision`,
        { details: { since: Math.max(0, revision - 1), floor: this.#floor } },
      );
    }
    for (let at = this.#indexOf(revision); at < this.#batches.length; at++) {
      const batch = this.#batches[at] as ChangeBatch;
      const changes = batch.changes.filter(({ path }) => path.startsWith(prefix));
      if (changes.length > 0) return { revision: batch.revision, changes };
    }
    return undefined;
  }

  sleep(prefix: string, cursor: Cursor): void {
    const cursors = this.#sleepers.get(prefix) ?? new Set();
    this.#sleepers.set(prefix, cursors.add(cursor));
  }

  awake(prefix: string, cursor: Cursor): void {
    const cursors = this.#sleepers.get(prefix);
    cursors?.delete(cursor);
    if (cursors?.size === 0) this.#sleepers.delete(prefix);
  }

  /** Index of the first batch at or after `revision`. */
  #indexOf(revision: number): number {
    return partitionPoint(this.#batches, (batch) => batch.revision < revision, this.#head);
  }

  #trim(): void {
    while (this.#changes > this.#changesMax || this.#bytes > this.#bytesMax) {
      const oldest = this.#batches[this.#head];
      if (!oldest) break;
      this.#batches[this.#head++] = dropped;
      this.#changes -= oldest.changes.length;
      this.#bytes -= bytesOf(oldest.changes);
      this.#floor = oldest.revision + 1;
    }
    if (this.#head > 0 && this.#head * 2 >= this.#batches.length) {
      this.#batches = this.#batches.slice(this.#head);
      this.#head = 0;
    }
  }
}

class Cursor implements ChangeCursor {
  readonly #log: ChangeLog;
  readonly #prefix: string;
  /** The next revision to read, and the number of its changes already read. */
  #next: number;
  #seen: number;
  #sleeping = false;
  #resolve: (() => void) | undefined;

  constructor(log: ChangeLog, prefix: string, { revision, seen }: ChangePosition) {
    this.#log = log;
    this.#prefix = prefix;
    this.#next = seen === undefined ? revision + 1 : revision;
    this.#seen = seen ?? 0;
  }

  get revision(): number {
    return this.#sleeping ? this.#log.revision : this.#next - 1;
  }

  take(): (ChangeBatch & { readonly seen: number }) | undefined {
    if (this.#sleeping) return undefined;
    const batch = this.#log.first(this.#prefix, this.#next);
    if (!batch) {
      this.#next = Math.max(this.#next, this.#log.revision + 1);
      this.#seen = 0;
      this.#sleeping = true;
      this.#log.sleep(this.#prefix, this);
      return undefined;
    }
    const seen = batch.revision === this.#next ? this.#seen : 0;
    this.#next = batch.revision + 1;
    this.#seen = 0;
    if (seen >= batch.changes.length) return this.take();
    return { revision: batch.revision, changes: batch.changes.slice(seen), seen };
  }

  wait(): Promise<void> {
    if (!this.#sleeping) return Promise.resolve();
    return new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  interrupt(): void {
    this.#resolve?.();
    this.#resolve = undefined;
  }

  /**
   * Changes during the sleep did not concern this cursor. At revision 0 the next read fails, because that is unknown.
   */
  wake(revision: number): void {
    if (!this.#sleeping) return;
    this.#next = revision === 0 ? 0 : Math.max(revision, this.#next);
    this.close();
  }

  close(): void {
    this.#sleeping = false;
    this.#log.awake(this.#prefix, this);
    this.interrupt();
  }
}

function bytesOf(changes: readonly Change[]): number {
  let bytes = 0;
  for (const { path, subject } of changes)
    bytes += path.length + (subject.kind === "kv" ? subject.entry.value.length : 0);
  return bytes;
}
