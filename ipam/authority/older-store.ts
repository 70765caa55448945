/**
 * Decides whether a joining node proves that the store was restored from an older copy. Pure.
 *
 * A copy does not know its age, and its revision soon catches up. But three numbers only grow in one history: the renewals
 * of a lease, the epochs of a node, and the serials under one key. A node gets each of them after the store has it. A node
 * with a greater number than the store therefore comes from a later state. A node whose own disk was restored or copied has
 * smaller ones, and the numbers of another store are never compared. A number up to the offset comes from a history that a
 * recovery has replaced, and proves nothing.
 */
import { FabricError } from "../../base/errors/index.ts";
import { olderStoreOfTenantFix } from "../../base/problems/index.ts";
import type { NodeLease, UnconfirmedClaim } from "../plan/claims.ts";
import { offsetAbove } from "../recovery/index.ts";

/** The numbers that a node has got from this store. */
export interface Remembered {
  readonly epoch: number;
  /** 0 if unknown. */
  readonly renewal: number;
  readonly unconfirmed: readonly UnconfirmedClaim[];
}

export interface StoredHistory {
  readonly nodeLease: NodeLease | undefined;
  readonly revision: number;
  /** Set by the last recovery (recovery/recovery-mark.ts). */
  readonly offset: number;
}

export function provesOlderStore(node: Remembered, { nodeLease, revision, offset }: StoredHistory): boolean {
  const isAhead = (known: number, stored = revision + offset) => known > offset && known > stored;
  const isLeaseAhead =
    nodeLease?.epoch === node.epoch
      ? isAhead(node.renewal, nodeLease.renewal)
      : isAhead(node.epoch, nodeLease?.epoch);
  return isLeaseAhead || node.unconfirmed.some(({ serial, storedSerial }) => isAhead(serial, storedSerial));
}

/** Returns the offset of the recovery that this witness begins. */
export function offsetAfter({ epoch, renewal, unconfirmed }: Remembered, { offset }: StoredHistory): number {
  return offsetAbove([offset, epoch, renewal, ...unconfirmed.map(({ serial }) => serial)]);
}

/** A tenant's machine can state any number, so only its own join is refused. */
export function olderThanTenantNode(node: string): FabricError {
  return new FabricError(
    "IPAM_RECOVERY_STATE",
    `join node "${node}": the servers' store is older than this node's addresses, which its containers keep`,
    { fix: olderStoreOfTenantFix([node]), details: { node, isOlder: true } },
  );
}
