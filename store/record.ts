/**
 * Records: values of the store that are JSON in UTF-8. Nothing here validates a record, so fields of a later release
 * survive a read. The owner of a key decides what a damaged record means: it skips the record, or throws its own error.
 */
import type { StoreItem, Write } from "./store.ts";

/** `Buffer.from` would return a slice of Node's pool, and a stored value would keep the whole pool in memory. */
const encoder = new TextEncoder();

export function encodeRecord(record: unknown): Uint8Array {
  return encoder.encode(JSON.stringify(record));
}

export function putRecord(key: string, record: unknown): Extract<Write, { op: "put" }> {
  return { op: "put", key, value: encodeRecord(record) };
}

/** The caller chooses the type that belongs to the key. @throws SyntaxError if the value is not JSON */
export function parseRecord<T>({ value }: Pick<StoreItem, "value">): T {
  return JSON.parse(Buffer.from(value).toString()) as T;
}
