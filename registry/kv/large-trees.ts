/**
 * Bounds recursive deletions, and the recursive reads of a transaction. Every server applies a revision without a pause, and etcd serves nobody while it deletes a
 * range. A large folder is therefore deleted in parts, between which other clients are served. Where a deletion must be one
 * revision, it has a limit, above which the servers could not renew the leases of nodes and sessions in time.
 */
import { FabricError } from "../../base/errors/index.ts";
import { partitionPoint } from "../../base/search/index.ts";
import type { RegistryReads } from "../reads.ts";

/** Keys up to which a recursive deletion is one revision. A larger folder is deleted in parts. */
export const treeWholeKeysMax = 20_000;
/** Keys that a transaction deletes recursively, or reads so. The limit also holds for deleting a folder that keeps a history. */
export const treeKeysMax = 250_000;
/** Values that a transaction reads recursively if it also writes. */
export const treeReadBytesMax = 64 * 1024 * 1024;

const partKeysMax = 5000;
const partPrefixesMax = 64;

/**
 * Returns the parts in which to delete the sorted keys, each as a list of prefixes. Pure. A key that is the prefix of more
 * keys than a part holds is in no part, so the deletion of the whole folder must follow.
 */
export function treeParts(keys: readonly string[], keysMax = partKeysMax): readonly (readonly string[])[] {
  const parts: string[][] = [];
  let room = 0;
  for (const { prefix, count } of branches(keys, keysMax)) {
    if (count > room || parts.at(-1)?.length === partPrefixesMax) {
      parts.push([]);
      room = keysMax;
    }
    parts.at(-1)?.push(prefix);
    room -= count;
  }
  return parts;
}

/** Divides the keys at the first character in which they differ, until each branch is small enough. */
function* branches(keys: readonly string[], keysMax: number): Generator<{ prefix: string; count: number }> {
  const [first = "", last = ""] = [keys[0], keys.at(-1)];
  let shared = 0;
  while (shared < first.length && first[shared] === last[shared]) shared++;
  for (let from = shared === first.length ? 1 : 0; from < keys.length;) {
    const key = keys[from] as string;
    // The store has UTF-8, so a prefix cannot end within a pair of surrogates.
    const isPair = (key.codePointAt(shared) ?? 0) > 0xffff;
    const prefix = key.slice(0, shared + (isPair ? 2 : 1));
    const to = partitionPoint(keys, (each) => each.startsWith(prefix), from);
    if (to - from > keysMax) yield* branches(keys.slice(from, to), keysMax);
    else yield { prefix, count: to - from };
    from = to;
  }
}

/** Concurrent writes can pass the limit slightly. @throws REGISTRY_TXN_TOO_LARGE */
export function assertDeletable(registry: Pick<RegistryReads, "kvList">, prefixes: readonly string[]): void {
  let left = treeKeysMax;
  let counted: string | undefined;
  for (const prefix of prefixes.toSorted()) {
    if (counted !== undefined && prefix.startsWith(counted)) continue;
    counted = prefix;
    left -= registry.kvList(prefix, left + 1).length;
    if (left < 0)
      throw new FabricError(
        "REGISTRY_TXN_TOO_LARGE",
        `delete ${JSON.stringify(prefix.slice(0, 64))} recursively: the request would delete more than ${treeKeysMax} keys`,
        {
          fix: "delete them in several requests, with longer prefixes",
          details: { limit: "treeKeysMax", max: treeKeysMax },
        },
      );
  }
}

/** A folder counts as often as it is read. Only a read from the store copies the values. @throws REGISTRY_TXN_TOO_LARGE */
export function assertReadable(
  registry: Pick<RegistryReads, "kvList">,
  prefixes: readonly string[],
  source: "memory" | "store",
): void {
  let keys = 0;
  let bytes = 0;
  for (const prefix of prefixes) {
    const entries = registry.kvList(prefix, treeKeysMax - keys + 1);
    keys += entries.length;
    if (source === "store") bytes = entries.reduce((sum, { value }) => sum + value.length, bytes);
    if (keys <= treeKeysMax && bytes <= treeReadBytesMax) continue;
    const [limit, max, unit] =
      keys > treeKeysMax
        ? ["treeKeysMax", treeKeysMax, "keys"]
        : ["treeReadBytesMax", treeReadBytesMax, "bytes"];
    throw new FabricError(
      "REGISTRY_TXN_TOO_LARGE",
      `read ${JSON.stringify(prefix.slice(0, 64))} recursively: the transaction would read more than ${max} ${unit}`,
      { fix: "read the folder with GET /v1/kv/PREFIX?recurse", details: { limit, max } },
    );
  }
}
