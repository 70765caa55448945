/**
 * Brings all items from the file to the main thread in pages. An object and a buffer per row in both threads are much work for the garbage
 * collector, so SQLite joins each page into one JSON text and one buffer of its short values.
 *
 * Cost: the buffer of a page stays in memory until the last of its values is replaced, so only short values share one.
 */
import type { DatabaseSync } from "node:sqlite";
import type { StoreItem } from "../store.ts";
import type { ItemPage } from "./protocol.ts";

const pageRowsMax = 250;
const shortValueBytesMax = 512;

type Row = readonly [
  key: string,
  createRevision: number,
  modRevision: number,
  version: number,
  lease: string | null,
  bytes: number,
];

/** Runs in the disk thread. The last key is passed on as bytes, so that a key that is no valid UTF-8 keeps its place. */
export function* readPages(db: DatabaseSync): Generator<ItemPage> {
  const page = "SELECT * FROM items WHERE key > CAST(:after AS TEXT) ORDER BY key LIMIT :rows";
  const joined = db.prepare(
    `SELECT CAST(max(key) AS BLOB) AS last, max(length(value)) AS bytesMax,
       json_group_array(json_array(key, create_revision, mod_revision, version, lease, length(value))) AS rows,
       CAST(group_concat(iif(length(value) <= ${shortValueBytesMax}, value, ''), '') AS BLOB) AS short
     FROM (${page})`,
  );
  const long = db.prepare(`SELECT value FROM (${page}) WHERE length(value) > ${shortValueBytesMax}`);
  for (let after: string | Uint8Array = ""; ;) {
    const position = { after, rows: pageRowsMax };
    const { last, bytesMax, rows, short } = joined.get(position) as unknown as Omit<ItemPage, "long"> & {
      readonly last: Uint8Array | null;
      readonly bytesMax: number;
    };
    if (last === null) return;
    const values = bytesMax > shortValueBytesMax ? long.all(position) : [];
    yield { rows, short: short ?? new Uint8Array(0), long: values.map(({ value }) => value as Uint8Array) };
    after = last;
  }
}

export function itemsOf({ rows, short, long }: ItemPage): StoreItem[] {
  let shortAt = 0;
  let longAt = 0;
  return (JSON.parse(rows) as Row[]).map((row) => {
    const [key, createRevision, modRevision, version, lease, bytes] = row;
    const isShort = bytes <= shortValueBytesMax;
    const value = isShort ? short.subarray(shortAt, shortAt + bytes) : (long[longAt++] as Uint8Array);
    if (isShort) shortAt += bytes;
    const item = { key, value, createRevision, modRevision, version };
    return lease === null ? item : { ...item, lease };
  });
}
