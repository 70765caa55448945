/** Limits of a store. Each is checked before anything is written. The defaults also fit etcd and Consul. */
import { FabricError } from "../../base/errors/index.ts";
import type { Compare, Lease, Operation, Replacement, Txn } from "../store.ts";

const mib = 1024 * 1024;

export const defaultStoreLimits = {
  /** Maximum size of a key as UTF-8. */
  keyBytesMax: 2048,
  /** Value. */
  valueBytesMax: mib,
  /** Total size of the keys and values of one transaction. */
  txnBytesMax: 4 * mib,
  /** Operations in each of compare, success and failure. */
  operationsMax: 128,
  /** Total size of the keys and values of the store, which are held in memory. */
  totalBytesMax: 1024 * mib,
  /** Leases. */
  leasesMax: 300_000,
  /** Maximum TTL of a lease. */
  leaseTtlMaxMs: 7 * 24 * 3600 * 1000,
  /** Concurrent watches. */
  watchersMax: 10_000,
  /** Events kept for watches that resume or lag. */
  historyEventsMax: 20_000,
  /** Size of these events. */
  historyBytesMax: 32 * mib,
  /** Transactions that wait for the disk. */
  pendingTxnsMax: 20_000,
  /** Size of these transactions. */
  pendingBytesMax: 64 * mib,
  /** Size of the SQLite file, without its log. */
  fileBytesMax: 4096 * mib,
  /** For shared engines: time without progress after which another server takes over a replacement. */
  restoreStallMs: 10_000,
};

/** A client's operation takes up to five of the store, as the removal of a node does. */
const largeTxnFactor = 8;

export type StoreLimits = Readonly<typeof defaultStoreLimits>;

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
      limits.operationsMax * (txn.mayBeLarge ? largeTxnFactor : 1),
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
