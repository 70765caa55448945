/**
 * Writes keys directly as JSON text. Flags are unsigned 64-bit numbers that JSON.stringify cannot represent. This is
 * also the most frequent response: a list of 100,000 keys, or thousands of single keys per second.
 */
import type { KvEntry } from "../../../registry/index.ts";

/** Returns one key; with `pretty`, indented as an item of a list. */
export function kvEntryJson(entry: KvEntry, pretty = false): string {
  return pretty ? entryJson(entry, "\n        ", "    ", ": ") : entryJson(entry, "", "", ":");
}

function entryJson(entry: KvEntry, line: string, outer: string, colon: string): string {
  const { key, value, flags, lockIndex, session, createIndex, modifyIndex } = entry;
  const base64 = Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("base64");
  // Go prints an unset byte slice as null, and clients expect that.
  const valueText = value.length === 0 ? "null" : `"${base64}"`;
  const sessionText = session === undefined ? "" : `${line}"Session"${colon}${JSON.stringify(session)},`;
  return (
    `${outer}{${line}"LockIndex"${colon}${lockIndex},` +
    `${line}"Key"${colon}${JSON.stringify(key)},` +
    `${line}"Flags"${colon}${flags},` +
    `${line}"Value"${colon}${valueText},${sessionText}` +
    `${line}"CreateIndex"${colon}${createIndex},` +
    `${line}"ModifyIndex"${colon}${modifyIndex}${line === "" ? "" : `\n${outer}`}}`
  );
}
