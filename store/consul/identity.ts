/**
 * The identity of this store: a record that the first server creates when it opens the prefix. Keys without this record
 * belong to another program and are never changed. After a restore from a backup, the data gets a new id
 * (core/rollback.ts).
 */

import type { StoreLimits } from "../core/limits.ts";
import { type RollbackOptions, rolledBack } from "../core/rollback.ts";
import { decodeStoreRecord, encodeStoreRecord, foreignKeys, isSealedAt } from "../core/store-record.ts";
import { WatchHub } from "../core/watch-hub.ts";
import type { ConsulApi } from "./consul-api.ts";
import { type Command, encodeCommand, encodeEntry } from "./log-entry.ts";
import type { LogKeys } from "./log-keys.ts";
import { type Identity, loadSnapshot, Replica } from "./replica.ts";

/** @throws STORE_CORRUPT, STORE_SCHEMA_NEWER, and errors of the requests */
export async function identify(
  api: Pick<ConsulApi, "together" | "keys" | "create">,
  keys: Pick<LogKeys, "store" | "prefix">,
  newId: () => string,
): Promise<Identity> {
  const readRecord = async () => (await api.together([keys.store])).get(keys.store);
  let record = await readRecord();
  if (!record) {
    const there = await api.keys(keys.prefix);
    // Since the first read, another server may have created the record and started to write.
    if (there.length > 0 && !there.includes(keys.store)) throw foreignKeys(keys.prefix);
    await api.create(keys.store, encodeStoreRecord({ id: newId(), history: "" }).toString());
    record = await readRecord();
  }
  const { id } = decodeStoreRecord(Buffer.from(record?.value ?? ""), keys.prefix);
  return { id, recordIndex: record?.index };
}

/** Stores the level in the record of the open store `id`. @throws STORE_UNAVAILABLE, and errors of the requests */
export async function sealStore(api: ConsulApi, keys: LogKeys, id: string, level: number): Promise<void> {
  for (;;) {
    const record = (await api.together([keys.store])).get(keys.store);
    const stored = record && decodeStoreRecord(Buffer.from(record.value), keys.prefix);
    if (stored?.id !== id) throw rolledBack(`seal store "${keys.prefix}"`, false);
    if (isSealedAt(stored, level)) return;
    const value = encodeStoreRecord({ ...stored, level }).toString();
    if (await api.replace({ key: keys.store, index: record?.index }, value, [])) return;
  }
}

/** Prefix of the writer of such an entry; a server that applies it checks the record at once. */
const renamer = "renamer/";

export function isRename(writer: string): boolean {
  return writer.startsWith(renamer);
}

export interface RenameOptions {
  readonly api: ConsulApi;
  readonly keys: LogKeys;
  readonly limits: StoreLimits;
  readonly newId: () => string;
}

/**
 * Gives the store `id` a new id and appends the marks in the same Consul transaction, unless another server did. A
 * replacement that was in progress in the restored state is dropped, since it would block the marks.
 */
export async function renameStore(
  { api, keys, limits, newId }: RenameOptions,
  id: string,
  { marks }: Pick<RollbackOptions, "marks">,
): Promise<void> {
  for (;;) {
    const record = (await api.together([keys.store])).get(keys.store);
    const stored = record && decodeStoreRecord(Buffer.from(record.value), keys.prefix);
    if (stored && stored.id !== id) return;
    const ignore = () => undefined;
    const replica = new Replica(
      {
        api,
        keys,
        identity: { id, recordIndex: record?.index },
        hub: new WatchHub(limits, 0, false),
        onEntry: ignore,
        onJump: ignore,
        onRolledBack: ignore,
      },
      await loadSnapshot(api, keys),
    );
    await replica.catchUp();
    const { seq, hold } = replica.current;
    const puts = marks().map(({ key, value }) => ({ op: "put", key, value }) as const);
    const commands: readonly Command[] = [
      ...(hold ? [{ kind: "drop", id: hold.id } as const] : []),
      { kind: "txn", txn: { success: puts } },
    ];
    const entry = encodeEntry(`${renamer}${newId()}`, commands.map(encodeCommand));
    const value = encodeStoreRecord({ id: newId(), history: "", level: stored?.level }).toString();
    if (await api.createGuarded(keys.entry(seq + 1), entry, replica.guards, { key: keys.store, value }))
      return;
  }
}
