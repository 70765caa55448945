/**
 * Reads several records of the address plan at one revision, together with the comparisons by which a later
 * transaction verifies that none has changed. The authority makes every decision this way: read, decide, write
 * if nothing has changed, otherwise retry, at most `attemptsMax` times.
 */
import { FabricError } from "../../base/errors/index.ts";
import {
  again,
  type Compare,
  type Operation,
  readAll,
  retry,
  type Store,
  type StoreItem,
  type Txn,
} from "../../store/index.ts";
import { decodeRecord } from "./records.ts";

/** Attempts of one decision before it gives up with IPAM_CONTENDED. */
export const attemptsMax = 32;

export interface Snapshot {
  readonly revision: number;
  /** Returns the record at `key`, which must be one of those read. */
  get<T>(key: string): T | undefined;
  /** Returns true if the key exists, whether or not its value is a record of the address plan. */
  has(key: string): boolean;
  /** A comparison that succeeds while the record at `key` is the one that was read, or still absent. */
  unchanged(key: string): Compare;
}

export async function readTogether(store: Store, keys: readonly string[]): Promise<Snapshot> {
  const { revision, results } = await store.txn(
    transaction(
      [],
      keys.map((key) => ({ op: "get", key })),
    ),
  );
  const items = new Map<string, StoreItem>();
  for (const result of results) {
    if (result.op === "get" && result.item) items.set(result.item.key, result.item);
  }
  return {
    revision,
    get: <T>(key: string) => {
      const item = items.get(key);
      return item && decodeRecord<T>(item);
    },
    has: (key) => items.has(key),
    unchanged: (key) => sameItem(key, items.get(key)),
  };
}

function sameItem(key: string, item: StoreItem | undefined): Compare {
  return item ? { key, modRevision: item.modRevision } : { key, exists: false };
}

/** A transaction that applies the operations if all comparisons succeed. */
export function transaction(compare: readonly Compare[], operations: readonly Operation[]): Txn {
  return { compare, success: operations };
}

export interface Stored<T> {
  readonly item: StoreItem;
  readonly record: T;
}

/** Returns every item under the prefix with its record; they may have different revisions. @throws IPAM_RECORD_INVALID */
export async function readStored<T>(store: Store, prefix: string): Promise<Stored<T>[]> {
  const { items } = await readAll(store, [prefix]);
  return items.map((item) => ({ item, record: decodeRecord<T>(item) }));
}

/** Like `readStored`, without the items. */
export async function readRecords<T>(store: Store, prefix: string): Promise<T[]> {
  return (await readStored<T>(store, prefix)).map(({ record }) => record);
}

/** The result of one attempt: an immediate answer, a transaction with the answer for its success, or a lost race. */
export type Decision<T> =
  | { readonly kind: "again" }
  | { readonly kind: "answer"; readonly answer: T }
  | { readonly kind: "write"; readonly txn: Txn; readonly answer: (revision: number) => T };

/** @throws IPAM_CONTENDED after `attemptsMax` lost races */
export function decide<T>(store: Store, action: string, attempt: () => Promise<Decision<T>>): Promise<T> {
  const error = () =>
    new FabricError(
      "IPAM_CONTENDED",
      `${action}: concurrent changes prevented ${attemptsMax} attempts; try again`,
    );
  return retry<T>({ attemptsMax, error }, async () => {
    const decision = await attempt();
    switch (decision.kind) {
      case "again":
        return again;
      case "answer":
        return decision.answer;
      case "write": {
        const { succeeded, revision } = await store.txn(decision.txn);
        return succeeded ? decision.answer(revision) : again;
      }
      default:
        return decision satisfies never;
    }
  });
}
