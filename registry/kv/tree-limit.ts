/**
 * Bounds recursive deletions. A deletion is one revision, which every server applies without a pause, at about 15 µs per
 * key. A larger one would keep the servers from renewing the leases of nodes and sessions in time.
 */
import { FabricError } from "../../base/errors/index.ts";
import type { RegistryReads } from "../reads.ts";

/** Keys that one request deletes recursively. Delete a larger folder in parts, with longer prefixes. */
export const treeKeysMax = 250_000;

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
