/**
 * Key history: which prefixes have one, and the stored records. `kv-history/<key>/<name>` is one version, written in
 * the transaction of the change, so that both have the same store revision. `kv-history-cuts/<name>` records that
 * everything below a prefix was deleted at once. `kv-history-rules/<prefix>` is a rule. Names are unordered; versions
 * are sorted by revision.
 *
 *   version record: action (1 byte) | wall clock in ms (f64 BE) | the key's own record (kv-codec.ts), if it was put
 */

import { decodeKv } from "../kv/kv-codec.ts";
import type { KvRecord } from "../model.ts";

/** Versions kept per key, if the rule sets no number. */
export const historyVersionsDefault = 16;
/** Maximum number of versions in a rule. */
export const historyVersionsMax = 256;
/** Time that a replaced version is kept, if the rule sets none. */
export const historyAgeDefaultMs = 7 * 24 * 3_600_000;
/** Maximum time in a rule. */
export const historyAgeMaxMs = 90 * 24 * 3_600_000;
/** Prefixes with a key history; further ones return 429. */
export const historyRulesMax = 64;
/** Recursive deletions kept in the history; the oldest are dropped first, with the versions that they ended. */
export const historyCutsMax = 1024;
/** Maximum size of all versions together; beyond it, the oldest versions are deleted. */
export const historyBytesMax = 64 * 1024 * 1024;

/** The rule with the longest prefix applies. */
export interface HistoryRule {
  readonly prefix: string;
  /** Maximum number of versions per key, including the current one. */
  readonly versions: number;
  /** Time for which a version is kept after its successor replaced it. */
  readonly ageMs: number;
}

export type HistoryAction = "put" | "delete" | "expire";

export type KvVersion = {
  readonly key: string;
  readonly revision: number;
  /** Wall clock of the server that wrote the version, for display and for `ageMs`. */
  readonly atMs: number;
} & (
  | { readonly action: "put"; readonly record: KvRecord }
  | { readonly action: Exclude<HistoryAction, "put"> }
);

const actions: readonly HistoryAction[] = ["put", "delete", "expire"];
const headBytes = 9;

export function encodeVersion(atMs: number, action: HistoryAction, kv: Uint8Array | undefined): Uint8Array {
  const bytes = new Uint8Array(headBytes + (kv?.length ?? 0));
  bytes[0] = actions.indexOf(action);
  new DataView(bytes.buffer).setFloat64(1, atMs);
  if (kv) bytes.set(kv, headBytes);
  return bytes;
}

export function decodeVersion(key: string, bytes: Uint8Array, revision: number): KvVersion | undefined {
  const action = actions[bytes[0] ?? -1];
  if (bytes.length < headBytes || !action) return undefined;
  const atMs = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength).getFloat64(1);
  if (action !== "put") return { key, revision, atMs, action };
  const record = decodeKv(key, bytes.subarray(headBytes));
  return record && { key, revision, atMs, action, record };
}

/** Stored under kv-history-cuts/. */
export interface HistoryCut {
  readonly prefix: string;
  readonly atMs: number;
}

export function decodeCut(bytes: Uint8Array): HistoryCut | undefined {
  const { prefix, atMs } = parse(bytes);
  return typeof prefix === "string" && typeof atMs === "number" ? { prefix, atMs } : undefined;
}

export function decodeRule(bytes: Uint8Array): HistoryRule | undefined {
  const { prefix, versions, ageMs } = parse(bytes);
  if (typeof prefix !== "string" || typeof versions !== "number" || typeof ageMs !== "number")
    return undefined;
  return { prefix, versions, ageMs };
}

function parse(bytes: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(new TextDecoder().decode(bytes));
    return typeof value === "object" && value !== null ? (value as Record<string, unknown>) : {};
  } catch {
    return {};
  }
}
