/**
 * The mark in the store of an incomplete plan. While it is `gathering`, no server starts or renews a node
 * lease, or accepts or reclaims a claim: every such transaction compares the mark. Afterwards it keeps the
 * offset: all later epochs, serials and renewals are above it, and those of the replaced history are not.
 */
import { FabricError } from "../../base/errors/index.ts";
import { otherStoreFix, type Problem, wordsOf } from "../../base/problems/index.ts";
import { encodeRecord, type Store } from "../../store/index.ts";
import { readTogether, type Snapshot } from "../plan/plan-reader.ts";
import { ipamKeys } from "../plan/records.ts";

export interface RunningRecovery {
  readonly phase: "gathering";
  readonly sinceMs: number;
  readonly offset: number;
  /** The node that has begun the recovery, by proving that the store is old (authority/older-store.ts). */
  readonly witness?: string;
}

export type RecoveryMark = RunningRecovery | { readonly phase: "done"; readonly offset: number };

/** Exceeds the revision that any store reaches: 1,000 writes per second for 30 years. */
export const offsetStep = 1e12;
/** No server has issued a greater number. Ignoring these keeps the offset among the safe integers. */
const issuedMax = 2 ** 52;

/**
 * Returns an offset above every number of the histories that these numbers come from. Nobody knows how far a lost history
 * went, but each of its numbers is its own offset plus less than one step.
 */
export function offsetAbove(numbers: readonly number[]): number {
  const most = numbers.reduce((max, each) => (each <= issuedMax ? Math.max(max, each) : max), 0);
  return (Math.floor(most / offsetStep) + 1) * offsetStep;
}

/** Returns the offset from a snapshot that includes the mark. @throws IPAM_RECOVERING */
export function offsetOf(snapshot: Snapshot, action: string): number {
  const mark = snapshot.get<RecoveryMark>(ipamKeys.recovery);
  if (mark?.phase !== "gathering") return mark?.offset ?? 0;
  const { summary, fix } = wordsOf(
    olderStoreProblem(mark) ?? {
      summary: "a recovery of the address plan is in progress",
      fix: "run `heddle recover status` on a server's host for the next step",
    },
  );
  throw new FabricError("IPAM_RECOVERING", `${action}: ${summary}`, { fix });
}

/** Returns undefined for a recovery that has another cause. */
export function olderStoreProblem({ witness }: RunningRecovery): Problem | undefined {
  return witness === undefined ? undefined : { code: "store-older", facts: { witness } };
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

export async function isGathering(store: Store): Promise<boolean> {
  return (await runningRecovery(store)) !== undefined;
}

export async function runningRecovery(store: Store): Promise<RunningRecovery | undefined> {
  const mark = (await readTogether(store, [ipamKeys.recovery])).get<RecoveryMark>(ipamKeys.recovery);
  return mark?.phase === "gathering" ? mark : undefined;
}

/** The record that `begin` writes, for a store that is filled by other means. */
export function gatheringMark(sinceMs: number): { readonly key: string; readonly value: Uint8Array } {
  const mark: RecoveryMark = { phase: "gathering", sinceMs, offset: 0 };
  return { key: ipamKeys.recovery, value: encodeRecord(mark) };
}
