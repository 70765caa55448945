/**
 * A replacement of many items, as for a snapshot restore: its writes, the same on every engine, and their division into
 * requests.
 */

import { FabricError } from "../../base/errors/index.ts";
import type { Replacement, StoreItem, Write } from "../store.ts";

export type ReplacementWrite = Exclude<Write, { readonly op: "deletePrefix" }>;

/**
 * Returns the writes, given the current items. An unchanged item is not written, so it keeps its revisions and wakes no
 * watch. Order: deletions, then puts in the given order.
 */
export function replacementWrites(
  current: readonly StoreItem[],
  { replaces, items }: Replacement,
): readonly ReplacementWrite[] {
  const desired = new Map(items.map(({ key, value }) => [key, value]));
  const currentByKey = new Map(current.map((item) => [item.key, item]));
  const writes: ReplacementWrite[] = [];
  for (const item of current)
    if (!desired.has(item.key) && replaces(item)) writes.push({ op: "delete", key: item.key });
  for (const [key, value] of desired) {
    const item = currentByKey.get(key);
    const isUnchanged = item && item.lease === undefined && Buffer.compare(item.value, value) === 0;
    if (!isUnchanged) writes.push({ op: "put", key, value });
  }
  return writes;
}

export interface PartLimits<T> {
  readonly bytesMax: number;
  /** Default: no limit. */
  readonly writesMax?: number;
  /** Size of a write within a part, in bytes. */
  readonly sizeOf: (write: T) => number;
}

/**
 * Splits writes, in their order, into parts that an engine accepts in one request. Always holds: no part is empty, and
 * only a single write above the limit makes a part that is too large.
 */
export function inParts<T>(
  writes: readonly T[],
  { bytesMax, writesMax = Number.POSITIVE_INFINITY, sizeOf }: PartLimits<T>,
): readonly (readonly T[])[] {
  const parts: T[][] = [];
  let bytes = 0;
  for (const write of writes) {
    const size = sizeOf(write);
    const last = parts.at(-1);
    if (last && last.length < writesMax && bytes + size <= bytesMax) {
      last.push(write);
      bytes += size;
    } else {
      parts.push([write]);
      bytes = size;
    }
  }
  return parts;
}

/** The error for calls during a replacement that takes more than one step. The refused call changed nothing. */
export function restoring(action: string): FabricError {
  return new FabricError(
    "STORE_UNAVAILABLE",
    `${action}: a snapshot restore blocks all writes; try again in a few seconds`,
  );
}
