/**
 * The mark in the store of an incomplete plan. While it is `gathering`, no server starts or renews a node
 * lease, or accepts or reclaims a claim: every such transaction compares the mark. Afterwards it keeps the
 * offset that puts epochs and serials of this store above those from the previous store.
 */
import { FabricError } from "../../base/errors/index.ts";
import type { Store } from "../../store/index.ts";
import { ipamKeys, readTogether, type Snapshot } from "../plan/index.ts";

export type RecoveryMark =
  | { readonly phase: "gathering"; readonly sinceMs: number; readonly offset: number }
  | { readonly phase: "done"; readonly offset: number };

/** Returns the offset from a snapshot that includes the mark. @throws IPAM_RECOVERING */
export function offsetOf(snapshot: Snapshot, action: string): number {
  const mark = snapshot.get<RecoveryMark>(ipamKeys.recovery);
  if (mark?.phase !== "gathering") return mark?.offset ?? 0;
  throw new FabricError(
    "IPAM_RECOVERING",
    `${action}: a recovery of the address plan is in progress; wait for the reports of the nodes, then run \`heddle recover finish\``,
  );
}

export async function isGathering(store: Store): Promise<boolean> {
  const snapshot = await readTogether(store, [ipamKeys.recovery]);
  return snapshot.get<RecoveryMark>(ipamKeys.recovery)?.phase === "gathering";
}
