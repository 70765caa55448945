/**
 * The store as the registry's writers use it. A transaction that changes keys with a history rule also writes their
 * versions. Readers therefore see the change and its version together, whatever caused the change (a lock, a Consul
 * transaction, an expiry). Without rules, the cost is one comparison per transaction.
 *
 * A deletion is recorded only if the key exists, because a write without effect creates no revision. Such a
 * transaction depends on the known state of the key, and is built again if that state was outdated.
 */
import { randomUUID } from "node:crypto";
import type { Clock } from "../../base/clock/index.ts";
import {
  again,
  type Compare,
  type Operation,
  putRecord,
  retry,
  type Store,
  type Txn,
  type TxnResult,
  type Write,
} from "../../store/index.ts";
import { historyCutKey, historyKey, kvKey, kvPrefix } from "../keys.ts";
import type { RegistryReads } from "../reads.ts";
import { contention } from "../transaction.ts";
import { encodeVersion, type HistoryCut } from "./history-model.ts";

/**
 * Maximum number of operations per transaction. Versions that do not fit are deleted later by the background worker.
 */
const operationsMax = 128;

type Last = { readonly kind: "put"; readonly value: Uint8Array } | { readonly kind: "delete" };

export function withHistory(store: Store, registry: RegistryReads, clock: Clock): Store {
  return {
    id: store.id,
    range: (prefix, options) => store.range(prefix, options),
    txn: (txn) => (concerns(registry, txn.success) ? run(store, registry, clock, txn) : store.txn(txn)),
    replace: (replacement) => store.replace(replacement),
    watch: (prefix, from, signal) => store.watch(prefix, from, signal),
    grantLease: (ttlMs) => store.grantLease(ttlMs),
    keepAlive: (lease) => store.keepAlive(lease),
    revokeLease: (lease) => store.revokeLease(lease),
    close: () => store.close(),
  };
}

function run(store: Store, registry: RegistryReads, clock: Clock, txn: Txn): Promise<TxnResult> {
  let seen = "";
  return retry<TxnResult>(contention("delete keys that keep a history"), async () => {
    const { compare, writes } = versionsOf(registry, txn.success, clock.wallMs());
    const result = await store.txn({
      ...txn,
      compare: [...(txn.compare ?? []), ...compare],
      success: [...txn.success, ...writes],
    });
    if (result.succeeded) return { ...result, results: result.results.slice(0, txn.success.length) };
    // These conditions are the same as before, so the caller's own conditions failed.
    const conditions = JSON.stringify(compare);
    if (compare.length === 0 || conditions === seen) return result;
    seen = conditions;
    await registry.applied(result.revision);
    return again;
  });
}

function concerns({ history }: RegistryReads, operations: readonly Operation[]): boolean {
  return operations.some((operation) => {
    if (operation.op === "get" || operation.op === "range") return false;
    const key = operation.op === "deletePrefix" ? operation.prefix : operation.key;
    if (operation.op === "deletePrefix" && kvPrefix.startsWith(key)) return history.touches("");
    if (!key.startsWith(kvPrefix)) return false;
    const own = key.slice(kvPrefix.length);
    return operation.op === "deletePrefix" ? history.touches(own) : history.ruleOf(own) !== undefined;
  });
}

function versionsOf(registry: RegistryReads, operations: readonly Operation[], atMs: number) {
  const { history } = registry;
  const last = new Map<string, Last>();
  const writes: Write[] = [];
  const outdated: Write[] = [];
  const compare: Compare[] = [];
  for (const operation of operations) {
    if (operation.op === "put" && operation.key.startsWith(kvPrefix))
      last.set(operation.key.slice(kvPrefix.length), { kind: "put", value: operation.value });
    else if (operation.op === "delete" && operation.key.startsWith(kvPrefix))
      last.set(operation.key.slice(kvPrefix.length), { kind: "delete" });
    else if (operation.op === "deletePrefix" && operation.prefix.startsWith(kvPrefix)) {
      const prefix = operation.prefix.slice(kvPrefix.length);
      for (const key of last.keys()) if (key.startsWith(prefix)) last.delete(key);
      if (registry.kvKeys(prefix).some((key) => history.ruleOf(key)))
        writes.push(putRecord(historyCutKey(randomUUID()), { prefix, atMs } satisfies HistoryCut));
    }
  }
  for (const [key, change] of last) {
    const rule = history.ruleOf(key);
    if (!rule) continue;
    const current = registry.kv(key);
    const name = historyKey(key, randomUUID());
    if (change.kind === "put") {
      writes.push({ op: "put", key: name, value: encodeVersion(atMs, "put", change.value) });
    } else {
      const storeKey = kvKey(key);
      compare.push(
        current ? { key: storeKey, modRevision: current.modifyIndex } : { key: storeKey, exists: false },
      );
      if (!current) continue;
      const isOver = current.lease !== undefined && !registry.keyTtl(current.lease).lasts;
      writes.push({
        op: "put",
        key: name,
        value: encodeVersion(atMs, isOver ? "expire" : "delete", undefined),
      });
    }
    const names = history.names(key);
    for (const old of names.slice(0, Math.max(0, names.length + 1 - rule.versions)))
      outdated.push({ op: "delete", key: historyKey(key, old) });
  }
  const room = Math.max(0, operationsMax - operations.length - writes.length);
  return { compare, writes: [...writes, ...outdated.slice(0, room)] };
}
