/** Limits of a store. Each is checked before anything is written. The defaults also fit etcd and Consul. */
import { FabricError } from "../../base/errors/index.ts";
import type { Compare, Lease, Operation, Replacement, Txn } from "../store.ts";

export interface StoreLimits {
  /** Maximum size of a key as UTF-8. */
  readonly keyBytesMax: number;
  /** Value. */
  readonly valueBytesMax: number;
  /** Total size of the keys and values of one transaction. */
  readonly txnBytesMax: number;
  /** Operations in each of compare, success and failure. */
  readonly operationsMax: number;
  /** Total size of the keys and values of the store, which are held in memory. */
  readonly totalBytesMax: number;
  /** Leases. */
  readonly leasesMax: number;
  /** Maximum TTL of a lease. */
  readonly leaseTtlMaxMs: number;
  /** Concurrent watches. */
  readonly watchersMax: number;
  /** Events kept for watches that resume or lag. */
  readonly historyEventsMax: number;
  /** Size of these events. */
  readonly historyBytesMax: number;
  /** Transactions that wait for the disk. */
  readonly pendingTxnsMax: number;
  /** Size of these transactions. */
  readonly pendingBytesMax: number;
  /** Size of the SQLite file, without its log. */
  readonly fileBytesMax: number;
  /** For shared engines: time without progress after which another server takes over a replacement. */
  readonly restoreStallMs: number;
}

const mib = 1024 * 1024;

export const defaultStoreLimits: StoreLimits = {
  keyBytesMax: 2048,
  valueBytesMax: mib,
  txnBytesMax: 4 * mib,
  operationsMax: 128,
  totalBytesMax: 1024 * mib,
  leasesMax: 300_000,
  leaseTtlMaxMs: 7 * 24 * 3600 * 1000,
  watchersMax: 10_000,
  historyEventsMax: 20_000,
  historyBytesMax: 32 * mib,
  pendingTxnsMax: 20_000,
  pendingBytesMax: 64 * mib,
  fileBytesMax: 4096 * mib,
  restoreStallMs: 10_000,
};

/** Upper bound of a key's size as UTF-8; exact for ASCII. */
export function itemBytes(key: string, value: Uint8Array): number {
  return key.length + value.length;
}

/** @throws STORE_INVALID_KEY, STORE_LIMIT */
export function checkTxn(txn: Txn, limits: StoreLimits): void {
  const parts = [
    ["compare", txn.compare ?? []],
    ["success", txn.success],
    ["failure", txn.failure ?? []],
  ] as const;
  let bytes = 0;
  for (const [name, operations] of parts) {
    exceeds(
      `${name} operations`,
      operations.length,
      limits.operationsMax,
      "operationsMax",
      "split the transaction",
    );
    for (const operation of operations) bytes += checkOperation(operation, limits);
  }
  exceeds("bytes", bytes, limits.txnBytesMax, "txnBytesMax", "split the transaction");
}

/**
 * Checks each item of a replacement; their number is bounded by `totalBytesMax`. @throws STORE_INVALID_KEY, STORE_LIMIT
 */
export function checkItems({ items }: Replacement, limits: StoreLimits): void {
  for (const { key, value } of items) checkOperation({ op: "put", key, value }, limits);
}

/** @throws STORE_LIMIT */
export function newLease(id: string, ttlMs: number, limits: StoreLimits): Lease {
  if (ttlMs > 0 && ttlMs <= limits.leaseTtlMaxMs) return { id, ttlMs: Math.ceil(ttlMs) };
  throw new FabricError(
    "STORE_LIMIT",
    `grant lease: TTL ${ttlMs} ms is not between 1 and ${limits.leaseTtlMaxMs}; choose another`,
    { details: { limit: "leaseTtlMaxMs", value: ttlMs, max: limits.leaseTtlMaxMs } },
  );
}

function checkOperation(operation: Compare | Operation, limits: StoreLimits): number {
  if ("prefix" in operation) return operation.prefix.length;
  const { key } = operation;
  if (key === "" || !key.isWellFormed()) {
    throw new FabricError(
      "STORE_INVALID_KEY",
      `store transaction: key ${JSON.stringify(key)} is empty or not valid Unicode; choose another`,
    );
  }
  // UTF-8 takes at most 3 bytes per code unit, so short keys need no count.
  if (key.length * 3 > limits.keyBytesMax) {
    exceeds("bytes of a key", Buffer.byteLength(key), limits.keyBytesMax, "keyBytesMax", "shorten it");
  }
  if (!("value" in operation)) return key.length;
  exceeds(
    "bytes of a value",
    operation.value.length,
    limits.valueBytesMax,
    "valueBytesMax",
    "store less per key",
  );
  return itemBytes(key, operation.value);
}

function exceeds(what: string, value: number, max: number, limit: keyof StoreLimits, advice: string): void {
  if (value <= max) return;
  throw new FabricError(
    "STORE_LIMIT",
    `store transaction: ${value} ${what} exceeds ${limit} ${max}; ${advice}`,
    {
      details: { limit, value, max },
    },
  );
}
