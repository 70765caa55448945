/**
 * The ids of a store whose quorum was recovered. The previous store may return with its lost members and take writes
 * again. The new id therefore names its predecessors, so that whoever sees both ids knows which store is outdated.
 */
import { FabricError } from "../../base/errors/index.ts";

const predecessorsMax = 3;
const shortOf = (id: string) => id.slice(0, 8);
const predecessorsOf = (id: string) => id.split("~").slice(1);

export function successorId(newId: string, previous: string): string {
  return [newId, ...[shortOf(previous), ...predecessorsOf(previous)].slice(0, predecessorsMax)].join("~");
}

/** Returns true if the store `id` has replaced the store `other`. */
export function hasReplaced(id: string, other: string): boolean {
  return predecessorsOf(id).includes(shortOf(other));
}

export function storeReplaced(server: string): FabricError {
  return new FabricError(
    "STORE_REPLACED",
    `join ${server}: the quorum was recovered without it, so its store is outdated`,
    { fix: "run `heddle status` on its host" },
  );
}
