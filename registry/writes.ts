/**
 * Write interface of the registry. A write resolves when it is durable and applied to this process's registry. A
 * write that changes nothing creates no revision and wakes no reader.
 */

import type { Compare } from "../store/index.ts";
import type { HistoryRule } from "./history/history-model.ts";
import type {
  CheckRecord,
  CheckStatus,
  CoordinateRecord,
  EventEntry,
  EventRecord,
  NodeRecord,
  QueryRecord,
  ServiceRecord,
  SessionEntry,
} from "./model.ts";
import type { SessionSpec } from "./session/plan-session.ts";
import type { SnapshotRecord } from "./snapshot/snapshot-records.ts";
import type { Growth } from "./tenancy/growth.ts";
import type { TxnAnswer, TxnOperation } from "./txn/txn-model.ts";

/** Services and checks that an agent runs on its node. */
export interface NodeSync {
  /** True: removes all other services and checks of the node from the catalog. False: changes only the listed ones. */
  readonly full: boolean;
  readonly services: readonly ServiceRecord[];
  readonly checks: readonly CheckRecord[];
  /** Ids to remove; not needed with `full`. */
  readonly removedServices?: readonly string[];
  readonly removedChecks?: readonly string[];
}

export interface WriteResult {
  /** Revision of the last transaction, or of the registry if nothing changed. */
  readonly revision: number;
  readonly changed: boolean;
}

export interface KvWriteResult {
  readonly revision: number;
  /** False if the compare-and-set index did not match or the lock is not available; nothing was written. */
  readonly succeeded: boolean;
}

export interface KvPutOptions {
  readonly flags?: bigint;
  /** Writes only if this is the key's ModifyIndex; 0: only if the key is absent. */
  readonly cas?: number;
  /** The key expires this long after its last write or renewal; absent: never. Not allowed with acquire or release. */
  readonly ttlMs?: number;
  /** Id of the session that locks the key. The value is written only if the lock succeeds. */
  readonly acquire?: string;
  /** Id of the session that unlocks the key. The value is written only if the session held the lock. */
  readonly release?: string;
  /**
   * Further conditions of the write. With them, the result false only says that nothing was written: the caller confirms
   * memory, and writes again without them.
   */
  readonly onlyIf?: readonly Compare[];
}

export interface RegistryWrites {
  /**
   * Stores a node as a relay only if the list of relays allows it. @throws REGISTRY_STALE_EPOCH when the catalog has a
   * later epoch of the node, REGISTRY_INVALID when another node has its WireGuard key
   */
  upsertNode(node: NodeRecord): Promise<WriteResult>;
  /** Deletes the node with its services, checks and liveness. */
  removeNode(node: string): Promise<WriteResult>;
  /**
   * Updates the catalog to the agent's state with as few writes as possible. @throws REGISTRY_NODE_NOT_FOUND,
   * REGISTRY_STALE_EPOCH
   */
  syncNode(node: string, epoch: number, sync: NodeSync): Promise<WriteResult>;
  /** @throws REGISTRY_NODE_NOT_FOUND */
  registerService(service: ServiceRecord, checks?: readonly CheckRecord[]): Promise<WriteResult>;
  /** Deletes the instance and its checks. Does nothing if it does not exist. */
  deregisterService(node: string, id: string): Promise<WriteResult>;
  /** @throws REGISTRY_NODE_NOT_FOUND, REGISTRY_SERVICE_NOT_FOUND */
  registerCheck(check: CheckRecord): Promise<WriteResult>;
  deregisterCheck(node: string, id: string): Promise<WriteResult>;
  /** @throws REGISTRY_CHECK_NOT_FOUND */
  updateCheck(node: string, id: string, status: CheckStatus, output: string): Promise<WriteResult>;
  /**
   * Marks the node alive while the lease exists, and the server's pulse if one is given. With `awaitsSync`, the
   * instances of a node that was down stay critical until its next full sync.
   * @throws REGISTRY_NODE_NOT_FOUND, STORE_LEASE_NOT_FOUND
   */
  setLive(node: string, lease: string, pulse?: string, awaitsSync?: boolean): Promise<WriteResult>;
  clearLive(node: string): Promise<WriteResult>;
  /**
   * Accepts at most one of cas, acquire and release. @throws REGISTRY_VALUE_TOO_LARGE, REGISTRY_KEY_INVALID,
   * REGISTRY_SESSION_INVALID
   */
  kvPut(key: string, value: Uint8Array, options?: KvPutOptions): Promise<KvWriteResult>;
  /** Succeeds for an absent key, also with `cas`. */
  kvDelete(key: string, options?: { readonly cas?: number }): Promise<KvWriteResult>;
  /**
   * Replaces everything that a snapshot contains, in one revision. On failure nothing changes. @throws
   * REGISTRY_SNAPSHOT_INVALID, STORE_AMBIGUOUS, STORE_LIMIT
   */
  restoreSnapshot(records: readonly SnapshotRecord[]): Promise<WriteResult>;
  /** Creates or changes the history rule of the keys under the prefix. @throws REGISTRY_INVALID, REGISTRY_LIMIT */
  putHistoryRule(rule: HistoryRule): Promise<WriteResult>;
  /** The stored versions are deleted within a minute. */
  deleteHistoryRule(prefix: string): Promise<WriteResult>;
  /**
   * Cleans up after a lease and its key have separated: deletes the key if its TTL is over, or the lease if no key
   * uses it. Does nothing while they belong together.
   */
  expireKey(lease: string): Promise<void>;
  kvDeleteTree(prefix: string): Promise<KvWriteResult>;
  /**
   * Runs all operations in order, or none. @throws REGISTRY_TXN_TOO_LARGE, REGISTRY_KEY_INVALID,
   * REGISTRY_VALUE_TOO_LARGE, REGISTRY_CONTENDED, STORE_LIMIT
   * @param authorize runs before each attempt, against the state that the attempt depends on, and throws to refuse
   */
  txn(operations: readonly TxnOperation[], authorize?: () => void): Promise<TxnAnswer>;
  /**
   * Runs a task that checks quotas of tenants and then writes, so that concurrent tasks cannot pass them together. `kvPut` and
   * `txn` do this for their keys themselves. @throws REGISTRY_LIMIT, and what the task throws
   */
  withinQuotas<T>(growth: Growth, task: () => Promise<T>): Promise<T>;
  /** Answers a transaction without writes (`isReadOnlyTxn`) from memory. */
  staleTxn(operations: readonly TxnOperation[], authorize?: () => void): Promise<TxnAnswer>;
  /** Returns the id. @throws REGISTRY_SESSION_INVALID, REGISTRY_LIMIT */
  createSession(spec: SessionSpec): Promise<string>;
  /** Like `createSession` while memory may lag, if the conditions hold. Undefined: confirm the memory, and call that. */
  createSessionIf(spec: SessionSpec, onlyIf: readonly Compare[]): Promise<string | undefined>;
  /** Restarts the session's TTL. @throws REGISTRY_SESSION_NOT_FOUND */
  renewSession(id: string): Promise<SessionEntry>;
  /** Ends the session and releases its keys. Does nothing if it does not exist. */
  endSession(id: string): Promise<void>;
  /** Returns the id. @throws REGISTRY_INVALID when another query has the name, REGISTRY_LIMIT */
  createQuery(query: Omit<QueryRecord, "id">, wishedId?: string): Promise<string>;
  /** @throws REGISTRY_QUERY_NOT_FOUND, REGISTRY_INVALID */
  updateQuery(id: string, query: Omit<QueryRecord, "id">): Promise<void>;
  /** @throws REGISTRY_INVALID, REGISTRY_LIMIT, REGISTRY_NODE_NOT_FOUND */
  putCoordinate(coordinate: CoordinateRecord): Promise<WriteResult>;
  /** Does nothing if the query does not exist. */
  deleteQuery(id: string): Promise<void>;
  /** @throws REGISTRY_VALUE_TOO_LARGE, REGISTRY_INVALID */
  fireEvent(event: Omit<EventRecord, "id">): Promise<EventEntry>;
}
