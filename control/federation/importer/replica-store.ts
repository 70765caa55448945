/**
 * A read-only store in memory from which one `Registry` reads the exports of another datacenter. Its revisions are
 * those of that datacenter, so a client can continue a blocking query at another server or after a restart.
 *
 * Always holds: revisions increase. A change without a newer revision there, such as a new local pool, adds one.
 */
import { FabricError } from "../../../base/errors/index.ts";
import type { RangeResult, Store, StoreEvent, StoreItem, WatchBatch } from "../../../store/index.ts";

export class ReplicaStore implements Store {
  readonly id = "replica";
  readonly #items = new Map<string, StoreItem>();
  /** The registry reads each batch before the next one is committed. */
  readonly #unread: WatchBatch[] = [];
  #wake: (() => void) | undefined;
  #revision = 0;

  /** Applies the changes, where undefined deletes a key, and returns the store's revision. */
  commit(remoteRevision: number, changes: ReadonlyMap<string, Uint8Array | undefined>): number {
    const revision = Math.max(remoteRevision, this.#revision + 1);
    const events: StoreEvent[] = [];
    for (const [key, value] of changes) {
      const previous = this.#items.get(key);
      if (!value) {
        if (this.#items.delete(key)) events.push({ kind: "delete", key, modRevision: revision });
      } else if (!previous || Buffer.compare(previous.value, value) !== 0) {
        const { createRevision = revision, version = 0 } = previous ?? {};
        const item = { key, value, createRevision, modRevision: revision, version: version + 1 };
        this.#items.set(key, item);
        events.push({ kind: "put", item, created: !previous });
      }
    }
    if (events.length === 0 && this.#revision > 0) return this.#revision;
    this.#revision = revision;
    this.#unread.push({ revision, events });
    this.#wake?.();
    return revision;
  }

  /** Returns all items as one page, in no particular order. */
  async range(prefix: string): Promise<RangeResult> {
    const items = [...this.#items.values()].filter(({ key }) => key.startsWith(prefix));
    return { revision: this.#revision, items, more: false };
  }

  async *watch(_prefix: string, fromRevision: number, signal: AbortSignal): AsyncIterable<WatchBatch> {
    signal.addEventListener("abort", () => this.#wake?.(), { once: true });
    while (!signal.aborted) {
      const batch = this.#unread.shift();
      if (!batch) await new Promise<void>((resolve) => (this.#wake = resolve));
      else if (batch.revision >= fromRevision) yield batch;
    }
  }

  readonly txn = readOnly;
  readonly replace = readOnly;
  readonly grantLease = readOnly;
  readonly keepAlive = readOnly;
  readonly revokeLease = readOnly;

  async close(): Promise<void> {
    this.#items.clear();
  }
}

async function readOnly(): Promise<never> {
  throw new FabricError(
    "CONTROL_LINK_REFUSED",
    "write over a link: links are read-only; use that datacenter's API",
  );
}
