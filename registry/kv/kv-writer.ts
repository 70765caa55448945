/**
 * Writes to the key/value store with Consul's rules: a write that changes nothing keeps ModifyIndex, `cas=0` only
 * creates, deleting an absent key succeeds, and a plain put keeps the session that holds the key.
 *
 * Every write is one transaction that is conditional on the registry's in-memory state, which is almost always
 * current. If it is not, the response contains the current state, and the next attempt uses that. The first attempts of
 * concurrent writes may share a transaction (write-groups.ts).
 */
import type { Clock } from "../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { assertQuota, tenantOfKey } from "../../base/tenancy/index.ts";
import type { Store, StoreItem, TxnResult, Write } from "../../store/index.ts";
import { kvKey, kvTtlKey } from "../keys.ts";
import type { KvRecord } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import { attemptsMax, contention, transaction } from "../transaction.ts";
import { writeQueue } from "../write-queue.ts";
import type { KvPutOptions, KvWriteResult } from "../writes.ts";
import { decodeKv, encodeKv } from "./kv-codec.ts";
import { storedBytes } from "./kv-index.ts";
import { type KeyLease, KvLease } from "./kv-lease.ts";
import { KvLocks } from "./kv-locks.ts";
import { decideWrite } from "./kv-rules.ts";
import { assertDeletable, treeParts, treeWholeKeysMax } from "./large-trees.ts";
import { PipelinedPuts } from "./pipelined-puts.ts";
import { WriteGroups } from "./write-groups.ts";

/** Key. */
export const kvKeyBytesMax = 2000;
/** Value; larger ones return 413. */
export const kvValueBytesMax = 512 * 1024;
/** All keys with their values. With any store, the backup of a full fabric therefore fits into the embedded store. */
export const kvTotalBytesMax = 960 * 1024 * 1024;
/** Minimum TTL of a key. */
export const kvTtlMinMs = 1000;
/** Maximum TTL of a key. After a restart of the server it starts again. */
export const kvTtlMaxMs = 7 * 24 * 3_600_000;

/** The current entry under a key; `record` is absent if the entry is damaged. */
interface StoredKey {
  readonly revision: number;
  readonly record?: KvRecord;
}

export class KvWriter {
  readonly #store: Store;
  readonly #registry: RegistryReads;
  readonly #queue = writeQueue();
  readonly #locks: KvLocks;
  readonly #groups: WriteGroups;
  readonly #pipeline: PipelinedPuts;
  readonly #valueBytesMax: number;

  constructor(store: Store, registry: RegistryReads, clock: Clock, valueBytesMax: number) {
    this.#valueBytesMax = valueBytesMax;
    this.#store = store;
    this.#registry = registry;
    this.#locks = new KvLocks(store, registry);
    this.#groups = new WriteGroups(store, registry, clock);
    this.#pipeline = new PipelinedPuts(store, registry, clock);
  }

  async put(key: string, value: Uint8Array, options: KvPutOptions): Promise<KvWriteResult> {
    assertKey(key);
    assertValue(key, value, this.#valueBytesMax);
    assertRoom(this.#registry, [{ key, value }]);
    const { acquire, release, flags = 0n, onlyIf } = options;
    if (acquire !== undefined)
      return this.#locks.write(key, { kind: "lock", session: acquire, value, flags }, onlyIf);
    if (release !== undefined)
      return this.#locks.write(key, { kind: "unlock", session: release, value, flags }, onlyIf);
    const inTurn = () => this.#queue.run(key, () => this.#put(key, value, options));
    return this.#pipeline.takes(key, value, options)
      ? this.#pipeline.put(key, value, options, inTurn)
      : inTurn();
  }

  async delete(key: string, cas: number | undefined): Promise<KvWriteResult> {
    assertKey(key);
    const storeKey = kvKey(key);
    if (cas === undefined)
      return this.#deleted(await this.#groups.txn(key, transaction([], [{ op: "delete", key: storeKey }])));
    const absent = cas === 0;
    const { revision, succeeded, results } = await this.#groups.txn(
      key,
      transaction(
        [absent ? { key: storeKey, exists: false } : { key: storeKey, modRevision: cas }],
        absent ? [] : [{ op: "delete", key: storeKey }],
        [{ op: "get", key: storeKey }],
      ),
    );
    if (succeeded) return { revision: absent ? this.#registry.index : revision, succeeded };
    return { revision: this.#registry.index, succeeded: itemOf(results) === undefined };
  }

  async deleteTree(prefix: string): Promise<KvWriteResult> {
    const registry = this.#registry;
    // A history keeps few recursive deletions, and each part would count as many.
    if (registry.history.touches(prefix)) assertDeletable(registry, [prefix]);
    else {
      const keys = registry.kvKeys(prefix);
      if (keys.length > treeWholeKeysMax)
        for (const part of treeParts(keys)) await registry.applied((await this.#deleteTrees(part)).revision);
    }
    return this.#deleted(await this.#deleteTrees([prefix]));
  }

  #deleteTrees(prefixes: readonly string[]): Promise<TxnResult> {
    const writes = prefixes.map((prefix): Write => ({ op: "deletePrefix", prefix: kvKey(prefix) }));
    return this.#store.txn(transaction([], writes));
  }

  #deleted({ revision, results }: TxnResult): KvWriteResult {
    const [result] = results;
    const changed = result !== undefined && "deleted" in result && result.deleted > 0;
    return { revision: changed ? revision : this.#registry.index, succeeded: true };
  }

  /**
   * Returns the revision at which the key was deleted. Verifies the in-memory state first, because a load may show it
   * half complete.
   */
  async endTtl(lease: string): Promise<number | undefined> {
    await this.#registry.barrier();
    const { key, lasts } = this.#registry.keyTtl(lease);
    if (key === undefined && lasts) await this.#store.revokeLease(lease);
    const entry = key === undefined ? undefined : this.#registry.kv(key);
    if (!entry || lasts) return undefined;
    const storeKey = kvKey(entry.key);
    const { succeeded, revision } = await this.#store.txn(
      transaction(
        [
          { key: storeKey, modRevision: entry.modifyIndex },
          { key: kvTtlKey(lease), exists: false },
        ],
        [{ op: "delete", key: storeKey }],
      ),
    );
    // Another client wrote the key meanwhile. That separates the lease from the key again, and the lease is reported
    // again.
    return succeeded ? revision : undefined;
  }

  async #put(key: string, value: Uint8Array, options: KvPutOptions): Promise<KvWriteResult> {
    const { ttlMs } = options;
    if (ttlMs === undefined) return this.#write(key, value, options, undefined);
    assertTtl(key, ttlMs);
    const lease = new KvLease(this.#store, ttlMs);
    try {
      const result = await this.#write(key, value, options, (current) => lease.for(current));
      if (!result.succeeded || result.used !== lease.granted) await lease.revokeUnused();
      return result;
    } catch (error) {
      // If the outcome is unknown, the key may use the lease.
      if (!isFabricError(error, "STORE_AMBIGUOUS")) await lease.revokeUnused();
      throw error;
    }
  }

  async #write(
    key: string,
    value: Uint8Array,
    { flags = 0n, cas, onlyIf }: KvPutOptions,
    leaseOf: ((current: KvRecord | undefined) => Promise<KeyLease>) | undefined,
  ): Promise<KvWriteResult & { readonly used?: string }> {
    const storeKey = kvKey(key);
    const remembered = this.#registry.kv(key);
    let current: StoredKey | undefined = remembered && {
      revision: remembered.modifyIndex,
      record: remembered,
    };
    if (cas !== undefined && cas !== (current?.revision ?? 0) && !onlyIf) {
      const { results } = await this.#store.txn(transaction([], [{ op: "get", key: storeKey }]));
      current = currentOf(key, itemOf(results));
    }
    // This is the most frequent write, so it avoids the closures and the promise of `retry`.
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      if (cas !== undefined && cas !== (current?.revision ?? 0))
        return { revision: this.#registry.index, succeeded: false };
      const record = current?.record && { ...current.record, modifyIndex: current.revision };
      const time = leaseOf && (await leaseOf(current?.record));
      const decision = decideWrite(record, { kind: "set", value, flags, ...(time && { time }) });
      const writes: Write[] =
        decision.kind === "write" ? [{ op: "put", key: storeKey, value: encodeKv(decision.record) }] : [];
      const txn = transaction(
        [
          current ? { key: storeKey, modRevision: current.revision } : { key: storeKey, exists: false },
          ...(time?.compare ?? []),
          ...(onlyIf ?? []),
        ],
        [...writes, ...(time?.writes ?? [])],
        [{ op: "get", key: storeKey }],
      );
      // A write that has lost a race would lose the next one more easily if it waited for a group.
      const isAlone = attempt > 0 || time !== undefined;
      const { revision, succeeded, results } = await (isAlone
        ? this.#store.txn(txn)
        : this.#groups.txn(key, txn));
      if (succeeded) {
        const wrote = writes.length === 0 ? this.#registry.index : revision;
        return { revision: wrote, succeeded, ...(time && { used: time.lease }) };
      }
      const comparedRevision = current?.revision;
      current = currentOf(key, itemOf(results));
      if (onlyIf && current?.revision === comparedRevision)
        return { revision: this.#registry.index, succeeded };
    }
    throw contention(`put ${JSON.stringify(key)}`, { key }).error();
  }
}

function assertTtl(key: string, ttlMs: number): void {
  if (ttlMs >= kvTtlMinMs && ttlMs <= kvTtlMaxMs) return;
  throw new FabricError(
    "REGISTRY_INVALID",
    `put ${JSON.stringify(key)} for ${ttlMs} ms: a TTL is from ${kvTtlMinMs / 1000} s to ${kvTtlMaxMs / 86_400_000} days; choose another`,
    { details: { min: kvTtlMinMs, max: kvTtlMaxMs } },
  );
}

/** @throws REGISTRY_VALUE_TOO_LARGE */
export function assertValue(key: string, value: Uint8Array, max: number): void {
  if (value.length <= max) return;
  throw new FabricError(
    "REGISTRY_VALUE_TOO_LARGE",
    `put ${JSON.stringify(key)}: the value has ${value.length} bytes, the maximum is ${max}; split it, or raise limits.kv-value-size`,
    { details: { limit: "kvValueBytesMax", max } },
  );
}

/** Allows writes that do not make the keys larger. Concurrent writes can pass the limit of all keys slightly. @throws REGISTRY_LIMIT, TENANT_QUOTA */
export function assertRoom(
  registry: Pick<RegistryReads, "kv" | "kvUse" | "acl">,
  writes: readonly { readonly key: string; readonly value: Uint8Array }[],
): void {
  const growthOf = (some: typeof writes) =>
    // Only the last write of a key stays.
    new Map(some.map((write) => [write.key, write])).values().reduce((sum, write) => {
      const current = registry.kv(write.key);
      return sum + storedBytes(write) - (current ? storedBytes(current) : 0);
    }, 0);
  const { tenants } = registry.acl;
  if (tenants.size > 0)
    for (const [name = "", own] of Map.groupBy(writes, ({ key }) => tenantOfKey(key, tenants))) {
      const tenant = tenants.get(name);
      const growth = growthOf(own);
      if (tenant && growth > 0)
        assertQuota(
          `put ${JSON.stringify(own[0]?.key)}`,
          tenant,
          "keyBytes",
          registry.kvUse.bytesIn(name) + growth,
        );
    }
  const growth = growthOf(writes);
  if (growth <= 0 || registry.kvUse.bytes + growth <= kvTotalBytesMax) return;
  throw new FabricError(
    "REGISTRY_LIMIT",
    `put ${JSON.stringify(writes[0]?.key)}: all keys together would exceed ${kvTotalBytesMax / 1024 ** 2} MiB; delete keys`,
    { details: { limit: "kvTotalBytesMax", max: kvTotalBytesMax } },
  );
}

/** @throws REGISTRY_KEY_INVALID */
export function assertKey(key: string): void {
  const bytes = Buffer.byteLength(key);
  if (bytes > 0 && bytes <= kvKeyBytesMax && key.isWellFormed()) return;
  throw new FabricError(
    "REGISTRY_KEY_INVALID",
    `use key ${JSON.stringify(key.slice(0, 64))}: it has ${bytes} bytes of UTF-8, 1 to ${kvKeyBytesMax} are allowed; rename it`,
    { details: { limit: "kvKeyBytesMax", max: kvKeyBytesMax } },
  );
}

function currentOf(key: string, item: StoreItem | undefined): StoredKey | undefined {
  if (!item) return undefined;
  const record = decodeKv(key, item.value);
  return record ? { revision: item.modRevision, record } : { revision: item.modRevision };
}

function itemOf(results: readonly object[]): StoreItem | undefined {
  const [result] = results;
  return result && "item" in result ? (result.item as StoreItem) : undefined;
}
