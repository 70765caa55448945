/**
 * Reads and writes the sets of a server.
 *
 * Always holds: parts are written before the record that names them, and deleted after it. A server that dies in between leaves
 * only parts that nothing names, and a later write deletes them.
 *
 * Cost: a read lists the keys, and parses only the sets that have changed. A write sends only the parts that the store lacks.
 */
import { declaredSetsPrefix, setOfKey, setPartKey, setsPrefix } from "../../registry/index.ts";
import { putRecord, type Store, type StoreItem, type Write } from "../../store/index.ts";
import { reportsPrefix, type SetRecord, type StoredSet, setsIn, withReport } from "./records.ts";
import { encodeSet } from "./set-parts.ts";

const deletionsPerTxnMax = 64;

export class SetRecords {
  readonly #store: Store;
  readonly #mayHaveParts: () => boolean;
  #known = { version: "", versions: new Map<string, string>(), sets: new Map<string, StoredSet>() };

  constructor(store: Store, mayHaveParts: () => boolean) {
    this.#store = store;
    this.#mayHaveParts = mayHaveParts;
  }

  /** Returns all sets by name, in order. `members` is the same list while a set is unchanged. @throws STORE_UNAVAILABLE */
  async read(): Promise<ReadonlyMap<string, StoredSet>> {
    const listed = await this.#store.range(setsPrefix, { keysOnly: true });
    if (this.#versionOf(listed.items) === this.#known.version) return this.#known.sets;
    const { items } = await this.#store.range(setsPrefix);
    const reports = new Map(items.map(({ key, value }) => [key, value]));
    const versions = new Map<string, string>();
    const sets = new Map<string, StoredSet>();
    for (const [name, own] of Map.groupBy(items, ({ key }) => setOfKey(key)?.name)) {
      if (name === undefined) continue;
      const version = this.#versionOf(own);
      const isKnown = this.#known.versions.get(name) === version;
      const set = (isKnown ? this.#known.sets : setsIn(own)).get(name);
      versions.set(name, version);
      if (set) sets.set(name, withReport(set, reports.get(reportsPrefix + name)));
    }
    this.#known = { version: this.#versionOf(items), versions, sets };
    return sets;
  }

  /**
   * Changes the sets at once, and deletes their reports, which were about the previous members. A set without members is deleted.
   * @param store that of the lock's turn
   */
  async write(store: Store, changes: ReadonlyMap<string, SetRecord | undefined>): Promise<void> {
    const { items } = await store.range(declaredSetsPrefix, { keysOnly: true });
    const stored = new Set(items.map(({ key }) => key));
    const named = new Set<string>();
    const success: Write[] = [];
    for (const [name, record] of changes) {
      const key = declaredSetsPrefix + name;
      success.push({ op: "delete", key: reportsPrefix + name });
      if (!record || record.members.length + (record.leaving?.length ?? 0) === 0) {
        success.push({ op: "delete", key });
        continue;
      }
      const { head, parts } = encodeSet(record, this.#mayHaveParts());
      success.push(putRecord(key, head));
      for (const [id, text] of parts) {
        const part = setPartKey(name, id);
        named.add(part);
        if (!stored.has(part))
          await store.txn({ success: [{ op: "put", key: part, value: Buffer.from(text) }] });
      }
    }
    await store.txn({ success });
    const unnamed = [...stored.difference(named)].filter((key) => {
      const { name = "", isPart } = setOfKey(key) ?? {};
      return isPart && (changes.has(name) || !stored.has(declaredSetsPrefix + name));
    });
    while (unnamed.length > 0)
      await store.txn({ success: unnamed.splice(-deletionsPerTxnMax).map((key) => ({ op: "delete", key })) });
  }

  #versionOf(items: readonly StoreItem[]): string {
    return `${this.#store.id} ${items.map(({ key, modRevision }) => `${key}@${modRevision}`)}`;
  }
}
