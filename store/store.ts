/**
 * The store contract: an ordered map of keys to bytes with revisions, transactions, watches and leases. It is the
 * smallest contract that an embedded engine, etcd and Consul can all keep; etcd's v3 API is the model.
 *
 * Keys are ordered by UTF-16 code unit, which is byte order for everything below U+10000. Values are copied on the way
 * in. Returned values are shared and must not be modified.
 *
 * Always holds:
 * - Each committed write transaction has its own revision, greater than all earlier ones (by one where the engine
 *   serves this store alone).
 * - A transaction is visible as a whole or not at all. A result that `txn` returned survives `kill -9`.
 * - A watch delivers every change from its revision on, once and in order, or ends with an error.
 * - A write whose outcome is unknown ends with STORE_AMBIGUOUS. The store never retries it.
 */

export interface StoreItem {
  readonly key: string;
  readonly value: Uint8Array;
  /** Revision at which the key was created. A key that is deleted and created again gets a new one. */
  readonly createRevision: number;
  /** Revision of the last change. */
  readonly modRevision: number;
  /** Number of transactions that put the key since it was created, from 1. */
  readonly version: number;
  /** The key is deleted when this lease ends. */
  readonly lease?: string;
}

export interface RangeOptions {
  /** Maximum number of items, in key order. */
  readonly limit?: number;
  /** First key to return (inclusive), for paging. Default: the first key of the prefix. */
  readonly from?: string;
  /** Returns items with an empty `value`. */
  readonly keysOnly?: boolean;
  /** Allows a result from a cache that lags. Default false: linearizable. */
  readonly stale?: boolean;
  /**
   * For periodic checks that the engine and the watch work, which must not cause writes. `revision` may miss changes
   * that are on their way, and the items may be those of an unfinished replacement.
   */
  readonly probe?: boolean;
}

export interface RangeResult {
  /** Revision of the store at the time of this read. */
  readonly revision: number;
  readonly items: readonly StoreItem[];
  /** True when there are more items than `limit`. */
  readonly more: boolean;
}

export type Compare =
  | { readonly key: string; readonly exists: boolean }
  /** 0 matches a key that does not exist; the same applies to `createRevision`. */
  | { readonly key: string; readonly modRevision: number }
  | { readonly key: string; readonly createRevision: number }
  | { readonly key: string; readonly value: Uint8Array };

export type Write =
  | {
      readonly op: "put";
      readonly key: string;
      readonly value: Uint8Array;
      readonly lease?: string;
      /** Asks for `previous` in the result, which costs every member of etcd a read. */
      readonly returnsPrevious?: boolean;
    }
  | { readonly op: "delete"; readonly key: string }
  | { readonly op: "deletePrefix"; readonly prefix: string };

/**
 * Reads inside a transaction see the state after the writes before them. A key may be written twice; only the net
 * effect of the transaction counts: one event and one version per key, and a key that is deleted and then put counts as
 * put.
 */
export type Operation =
  | Write
  | { readonly op: "get"; readonly key: string }
  | { readonly op: "range"; readonly prefix: string; readonly limit?: number };

export interface Txn {
  /** `success` runs when all comparisons hold, otherwise `failure`. Empty: `success`. */
  readonly compare?: readonly Compare[];
  readonly success: readonly Operation[];
  readonly failure?: readonly Operation[];
  /** Allows `largeTxnFactor` times the operations. An etcd with the default `--max-txn-ops` refuses those, so only a client's own transaction sets it. */
  readonly mayBeLarge?: true;
}

export type OperationResult =
  | { readonly op: "put"; readonly previous?: StoreItem }
  | { readonly op: "delete" | "deletePrefix"; readonly deleted: number }
  | { readonly op: "get"; readonly item?: StoreItem }
  | { readonly op: "range"; readonly items: readonly StoreItem[] };

export interface TxnResult {
  /** The revision that this transaction created, or the current one when it wrote nothing. */
  readonly revision: number;
  readonly succeeded: boolean;
  /** One entry per operation of the branch that ran. */
  readonly results: readonly OperationResult[];
}

export type StoreEvent =
  | { readonly kind: "put"; readonly item: StoreItem; readonly created: boolean }
  /** The key was deleted or its lease ended; engines do not distinguish the two. */
  | { readonly kind: "delete"; readonly key: string; readonly modRevision: number };

/** All events of one revision below the watched prefix, one per key. */
export interface WatchBatch {
  readonly revision: number;
  readonly events: readonly StoreEvent[];
}

export interface Lease {
  readonly id: string;
  /** The granted TTL; engines with a coarser resolution round up. */
  readonly ttlMs: number;
}

/** Input of `Store.replace`. */
export interface Replacement {
  /** Selects the existing items to replace. Pure. */
  readonly replaces: (item: StoreItem) => boolean;
  /** The items that exist afterwards, without leases. Unchanged items keep their revisions. */
  readonly items: readonly { readonly key: string; readonly value: Uint8Array }[];
}

/** A member of an engine's cluster, as this process sees it. */
export interface StoreMember {
  readonly address: string;
  /** `leaderless`: it responds, but is not part of a quorum. `unobserved`: this process cannot ask it. */
  readonly state: "answering" | "leaderless" | "silent" | "unobserved";
  /** The engine's id of the member, if the engine counts it towards its quorum. */
  readonly voterId?: string;
  /** True if the engine's list shows that no member has this address any more. */
  readonly isRemoved?: boolean;
}

export interface Store {
  /** Id of this history; survives a restart. Revisions of two stores are comparable only when their ids are equal. */
  readonly id: string;
  /** @throws STORE_UNAVAILABLE, STORE_CLOSED */
  range(prefix: string, options?: RangeOptions): Promise<RangeResult>;
  /** @throws STORE_UNAVAILABLE (nothing happened), STORE_AMBIGUOUS, STORE_CLOSED, STORE_LIMIT (too many operations or too large), STORE_LEASE_NOT_FOUND */
  txn(txn: Txn): Promise<TxnResult>;
  /**
   * Replaces items like one transaction of any size and returns its revision. Watches may end with STORE_COMPACTED. In
   * an engine with bounded transactions, items may have earlier revisions than the batch that reports them, and other
   * writes are refused meanwhile (STORE_UNAVAILABLE).
   * @throws STORE_UNAVAILABLE, STORE_AMBIGUOUS, STORE_CLOSED, STORE_LIMIT, STORE_INVALID_KEY
   */
  replace(replacement: Replacement): Promise<number>;
  /**
   * Yields every change with revision ≥ `fromRevision` under `prefix` until the signal aborts. A reader slower than the
   * bounded history also ends with STORE_COMPACTED.
   * @throws STORE_CLOSED; STORE_UNAVAILABLE when the engine is unreachable: watch again from the last revision + 1;
   * STORE_COMPACTED when history before `fromRevision` is gone: range again, then watch from its revision + 1
   */
  watch(prefix: string, fromRevision: number, signal: AbortSignal): AsyncIterable<WatchBatch>;
  /** @throws STORE_LIMIT */
  grantLease(ttlMs: number): Promise<Lease>;
  /** Restarts the lease's time. @throws STORE_LEASE_NOT_FOUND when it has ended */
  keepAlive(lease: string): Promise<void>;
  /** Ends the lease and deletes its keys. Does nothing when the lease has already ended. */
  revokeLease(lease: string): Promise<void>;
  /** Asks every member of a shared engine whether it works. Never rejects. */
  members?(timeoutMs: number): Promise<readonly StoreMember[]>;
  /**
   * Makes releases below this level refuse a shared engine (level.ts). Call it before you write the level's key.
   * @throws STORE_UNAVAILABLE
   */
  seal?(level: number): Promise<void>;
  /** Completes acknowledged writes and closes files and sockets. */
  close(): Promise<void>;
}
