/**
 * A store transaction under construction. It records every entry that was read, which becomes a condition of the
 * transaction, and every write, which later operations must see. Operations reach the store in their original order,
 * so that reads return what the transaction itself sees.
 */
import type { Compare, Operation, OperationResult, StoreItem, Txn } from "../../store/index.ts";
import type { Indexes } from "../model.ts";

/** Index of entries written in this transaction; it never equals an index that a client can know. */
const pendingIndex = -1;

export class TxnDraft {
  readonly isReadOnly: boolean;
  readonly #compares = new Map<string, Compare>();
  readonly #operations: Operation[] = [];
  /** Store key → its value after this transaction. */
  readonly #written = new Map<string, object | undefined>();
  readonly #deletedPrefixes: string[] = [];

  constructor(isReadOnly: boolean) {
    this.isReadOnly = isReadOnly;
  }

  /** Returns the entry that an operation sees at this point; `current` is the registry's current entry. */
  see<T extends Indexes>(key: string, current: T | undefined): T | undefined {
    if (this.#written.has(key)) return this.#written.get(key) as T | undefined;
    if (this.#deletedPrefixes.some((prefix) => key.startsWith(prefix))) return undefined;
    this.#compares.set(key, current ? { key, modRevision: current.modifyIndex } : { key, exists: false });
    return current;
  }

  /** Returns a function that finds the indexes of the written entry, which costs the store no further operation. */
  put(
    key: string,
    value: Uint8Array,
    record: object,
  ): (results: readonly OperationResult[], revision: number) => Indexes {
    const at = this.#operations.push({ op: "put", key, value, returnsPrevious: true }) - 1;
    this.#written.set(key, { ...record, createIndex: pendingIndex, modifyIndex: pendingIndex });
    return (results, revision) => {
      const result = results[at];
      const previous = result?.op === "put" ? result.previous : undefined;
      return { createIndex: previous?.createRevision ?? revision, modifyIndex: revision };
    };
  }

  delete(key: string): void {
    this.#operations.push({ op: "delete", key });
    this.#written.set(key, undefined);
  }

  deletePrefix(prefix: string): void {
    this.#operations.push({ op: "deletePrefix", prefix });
    this.#deletedPrefixes.push(prefix);
    for (const key of this.#written.keys()) if (key.startsWith(prefix)) this.#written.set(key, undefined);
  }

  /** Reads the key at this point of the transaction. */
  get(key: string): (results: readonly OperationResult[]) => StoreItem | undefined {
    const at = this.#operations.push({ op: "get", key }) - 1;
    return (results) => {
      const result = results[at];
      return result?.op === "get" ? result.item : undefined;
    };
  }

  range(prefix: string): (results: readonly OperationResult[]) => readonly StoreItem[] {
    const at = this.#operations.push({ op: "range", prefix }) - 1;
    return (results) => {
      const result = results[at];
      return result?.op === "range" ? result.items : [];
    };
  }

  txn(): Txn {
    return {
      compare: [...this.#compares.values()],
      success: this.#operations,
      failure: [],
      mayBeLarge: true,
    };
  }
}
