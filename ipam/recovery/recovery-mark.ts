/**
 * The mark in the store of an incomplete plan. While it is `gathering`, no server starts or renews a node
 * lease, or accepts or reclaims a claim: every such transaction compares the mark. Afterwards it keeps the
 * offset that puts epochs and serials of this store above those from the previous store.
 */
import { FabricError } from "../../base/errors/index.ts";
import { shellWord } from "../../base/text/index.ts";
import { encodeRecord, type Store } from "../../store/index.ts";
import { readTogether, type Snapshot } from "../plan/plan-reader.ts";
import { ipamKeys } from "../plan/records.ts";

export type RecoveryMark =
  | { readonly phase: "gathering"; readonly sinceMs: number; readonly offset: number }
  | { readonly phase: "done"; readonly offset: number };

/** Returns the offset from a snapshot that includes the mark. @throws IPAM_RECOVERING */
export function offsetOf(snapshot: Snapshot, action: string): number {
  const mark = snapshot.get<RecoveryMark>(ipamKeys.recovery);
  if (mark?.phase !== "gathering") return mark?.offset ?? 0;
  throw new FabricError("IPAM_RECOVERING", `${action}: a recovery of the address plan is in progress`, {
    fix: "run `heddle recover status` on a server's host for the next step",
  });
}

/** Confirms that a node may give up its addresses. It holds only for this store, not for a restored copy of it. */
export interface GivenUp {
  readonly storeId: string;
}

/**
 * Refuses a node whose lease comes from another store, because its containers would lose their addresses. A node
 * without containers then joins without that lease. @throws IPAM_RECOVERY_STATE
 */
export async function assertGivenUp(store: Store, node: string): Promise<void> {
  const key = ipamKeys.givenUpBy(node);
  if ((await readTogether(store, [key])).get<GivenUp>(key)?.storeId === store.id) return;
  throw new FabricError(
    "IPAM_RECOVERY_STATE",
    `join node "${node}": its addresses come from another store, so its containers would lose them`,
    { fix: otherStoreFix([node]), details: { node } },
  );
}

/** Returns the ways to admit nodes from another store, the most complete one first. */
export function otherStoreFix(nodes: readonly string[]): string {
  return `restore the backup with \`heddle snapshot restore FILE\` on a server's host, or without one run \`heddle recover begin\`; to disconnect the containers instead, run \`heddle recover cancel --gone ${nodes.map(shellWord).join(" ")}\``;
}

export async function isGathering(store: Store): Promise<boolean> {
  const snapshot = await readTogether(store, [ipamKeys.recovery]);
  return snapshot.get<RecoveryMark>(ipamKeys.recovery)?.phase === "gathering";
}

/** The record that `begin` writes, for a store that is filled by other means. */
export function gatheringMark(sinceMs: number): { readonly key: string; readonly value: Uint8Array } {
  const mark: RecoveryMark = { phase: "gathering", sinceMs, offset: 0 };
  return { key: ipamKeys.recovery, value: encodeRecord(mark) };
}
