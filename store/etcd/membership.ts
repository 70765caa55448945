/**
 * Recognizes an etcd that was restarted with `--force-new-cluster`. That flag turns one member into a cluster of its own,
 * without the writes that only the other members had. The cluster keeps its id and its term rises, so the only trace is
 * that all other members have vanished at once.
 *
 * Servers record each orderly change of the members. A change that no server saw and that leaves at most one of the
 * recorded members counts as forced. That includes the orderly step from two members to one while no server is connected
 * to the remaining one; the price is a needless recovery.
 */
import { isFabricError } from "../../base/errors/index.ts";
import { statusCode } from "../../base/grpc/index.ts";
import type { CallFailure } from "./call-failure.ts";
import type { MemberListResponse } from "./proto/gen/etcd_pb.ts";

/** Returns the sorted ids of the members that vote. One that was added but has never started has no data to lose. */
export function votersOf({ members }: Pick<MemberListResponse, "members">): readonly string[] {
  return members
    .flatMap(({ ID, name, isLearner }) => (name === "" || isLearner ? [] : ID.toString(16)))
    .toSorted();
}

/** Returns undefined if etcd, or a proxy before it, refuses to list the members. @throws the failure of the call */
export async function votersIn(list: Promise<MemberListResponse>): Promise<readonly string[] | undefined> {
  try {
    const voters = votersOf(await list);
    return voters.length > 0 ? voters : undefined;
  } catch (error) {
    const isRefused = isFabricError(error, "STORE_DENIED") || isUnimplemented(error);
    if (isRefused) return undefined;
    throw error;
  }
}

/** A single member has every write, so it loses none. */
export function mayBeForced(recorded: readonly string[] = []): boolean {
  return recorded.length > 1;
}

/** Returns the evidence for the log; undefined if the change of the members was an orderly one. */
export function evidenceOfForce(
  recorded: readonly string[] | undefined,
  current: readonly string[] | undefined,
): string | undefined {
  return isForced(recorded, current) ? `the voters ${recorded} have become ${current} at once` : undefined;
}

export function isForced(
  recorded: readonly string[] | undefined,
  current: readonly string[] | undefined,
): boolean {
  return (
    mayBeForced(recorded) &&
    current !== undefined &&
    current.filter((id) => recorded?.includes(id)).length <= 1
  );
}

function isUnimplemented(error: unknown): boolean {
  return (
    isFabricError(error) &&
    (error.cause as Partial<CallFailure> | undefined)?.code === statusCode.unimplemented
  );
}
