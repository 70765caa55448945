/**
 * A store through which only the holder of a lock can write: every transaction also checks that the lock's key is the
 * one that the holder created. A holder that was suspended while its lease ended therefore changes nothing.
 * Source: fencing tokens, M. Kleppmann, "How to do distributed locking"; etcd's concurrency recipes.
 */
import { FabricError } from "../base/errors/index.ts";
import { isReadOnly } from "./core/state.ts";
import type { Store, Txn, TxnResult } from "./store.ts";

export interface Fence {
  readonly key: string;
  /** Create revision of the key, as its holder created it. */
  readonly createRevision: number;
}

/** Calls `onLost` once a write found that the lock is lost. Such writes throw STORE_FENCED. */
export function fencedStore(store: Store, fence: Fence, onLost: () => void): Store {
  const { key, createRevision } = fence;
  const txn = async (request: Txn): Promise<TxnResult> => {
    if (isReadOnly(request)) return store.txn(request);
    const failure = request.failure ?? [];
    if (!isReadOnly({ success: failure })) {
      throw new FabricError(
        "STORE_FENCED",
        `write under the lock "${key}": the failure branch writes, which the lock cannot protect; only read there`,
        { details: { key } },
      );
    }
    const { results, ...answer } = await store.txn({
      ...request,
      compare: [...(request.compare ?? []), { key, createRevision }],
      failure: [{ op: "get", key }, ...failure],
    });
    if (answer.succeeded) return { ...answer, results };
    const [lock, ...others] = results;
    const item = lock?.op === "get" ? lock.item : undefined;
    if (item?.createRevision === createRevision) return { ...answer, results: others };
    onLost();
    throw new FabricError(
      "STORE_FENCED",
      `write under the lock "${key}": another server holds the lock; nothing was written`,
      { details: { key } },
    );
  };
  return {
    id: store.id,
    range: (prefix, options) => store.range(prefix, options),
    txn,
    replace: () =>
      Promise.reject(
        new FabricError(
          "STORE_FENCED",
          `replace the content of the store under the lock "${key}": the lock cannot protect that; do it without the lock`,
          { details: { key } },
        ),
      ),
    watch: (prefix, fromRevision, signal) => store.watch(prefix, fromRevision, signal),
    grantLease: (ttlMs) => store.grantLease(ttlMs),
    keepAlive: (lease) => store.keepAlive(lease),
    revokeLease: (lease) => store.revokeLease(lease),
    close: () => store.close(),
  };
}
