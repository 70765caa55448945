/**
 * The revisions and lease ids that a moved store had in SQLite. etcd cannot
 * set either, so the move stores them in records beside the data, which never change afterwards. Pure.
 *
 * Always holds: a key was created in etcd by the same transaction as the last record that names it. The last record, the
 * seal, has the final revision of the embedded store. Later revisions of etcd continue that count.
 *
 * Cost: one map entry per key and two per lease that existed during the move, in every process that opens the store.
 */
import type { Compare, StoreItem } from "../../store.ts";

export interface OriginRecord {
  readonly keys?: readonly (readonly [key: string, create: number, mod: number, version: number])[];
  readonly leases?: readonly (readonly [id: string, etcdId: string])[];
  /** Only in the seal. */
  readonly revision?: number;
}

interface Origin extends Pick<StoreItem, "createRevision" | "modRevision" | "version"> {
  /** The key's create and mod revision in etcd when the move ended. */
  readonly copiedAt: number;
}

/** No key has this revision, not even one that does not exist. */
const noRevision = -1;

export class Origins {
  readonly #keys = new Map<string, Origin>();
  readonly #etcdLeases = new Map<string, string>();
  readonly #ownLeases = new Map<string, string>();
  #sealedAt = 0;
  #offset = 0;

  /** etcd's revision of the seal; 0 without one. */
  get sealedAt(): number {
    return this.#sealedAt;
  }

  /** Adds a record that etcd stored at `copiedAt`. Records that name the same key or lease must come oldest first. */
  add({ keys = [], leases = [], revision }: OriginRecord, copiedAt: number): void {
    for (const [key, createRevision, modRevision, version] of keys)
      this.#keys.set(key, { createRevision, modRevision, version, copiedAt });
    for (const [id, etcdId] of leases) {
      this.#etcdLeases.set(id, etcdId);
      this.#ownLeases.set(etcdId, id);
    }
    if (revision === undefined) return;
    this.#sealedAt = copiedAt;
    this.#offset = revision - copiedAt;
  }

  /** Converts a revision of etcd from the seal on. */
  revision(etcdRevision: number): number {
    return etcdRevision + this.#offset;
  }

  etcdRevision(revision: number): number {
    return revision - this.#offset;
  }

  etcdLease(lease: string): string {
    return this.#etcdLeases.get(lease) ?? lease;
  }

  item(item: StoreItem): StoreItem {
    const origin = item.createRevision <= this.#sealedAt ? this.#keys.get(item.key) : undefined;
    const isUnchanged = origin !== undefined && item.modRevision <= this.#sealedAt;
    return {
      key: item.key,
      value: item.value,
      createRevision: origin?.createRevision ?? this.revision(item.createRevision),
      modRevision: isUnchanged ? origin.modRevision : this.revision(item.modRevision),
      version: item.version + (origin ? origin.version - 1 : 0),
      ...(item.lease !== undefined && { lease: this.#ownLeases.get(item.lease) ?? item.lease }),
    };
  }

  /** Returns the comparison that holds in etcd exactly when the given one holds in the store. */
  etcdCompare(compare: Compare): Compare {
    const { key } = compare;
    if ("modRevision" in compare)
      return { key, modRevision: this.#compared(key, "modRevision", compare.modRevision) };
    if ("createRevision" in compare)
      return { key, createRevision: this.#compared(key, "createRevision", compare.createRevision) };
    return compare;
  }

  #compared(key: string, field: "modRevision" | "createRevision", revision: number): number {
    if (revision === 0) return 0;
    if (this.etcdRevision(revision) > this.#sealedAt) return this.etcdRevision(revision);
    const origin = this.#keys.get(key);
    return origin?.[field] === revision ? origin.copiedAt : noRevision;
  }
}
