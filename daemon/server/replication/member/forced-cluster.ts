/**
 * Makes one voter a cluster of its own, without the writes that only the others had. The operator's request is a file,
 * because a server without a quorum can neither check a token nor finish its start.
 *
 * Always holds:
 * - No store can open the new cluster before its record is marked, so the recovery of the address plan comes first.
 * - The new cluster has a new authority, so the previous members cannot talk to it.
 * - Members that join later copy the survivor's database, and never replay its log from before.
 * - After a kill, the next server repeats the steps from the forced start on.
 */
import { messageOf } from "../../../../base/errors/index.ts";
import { describeProblem, recoveryCommand } from "../../../../base/problems/index.ts";
import { createEtcdAuthority } from "./certificates.ts";
import { refused } from "./cluster-client.ts";
import { type ClusterView, labelOf, type MemberView } from "./cluster-view.ts";
import type { LocalMember } from "./local-member.ts";
import type { MemberRecord } from "./member-directory.ts";
import { admittedBy } from "./peer-access.ts";
import { lostMembers, recordProblem } from "./problems.ts";

const action = "recover the quorum";
/**
 * The forced start can cut entries from the log that the database already has (etcd#14009). A member that replayed this
 * log would get other data than the survivor. So etcd takes a snapshot at once, and from its next start sends the database.
 */
const forcingFlags = ["--force-new-cluster", "--snapshot-count=1"];

/** Returns the members that the operator must confirm as lost. @throws ETCD_CHANGE_REFUSED */
export function membersToConfirm(
  view: ClusterView,
  record: MemberRecord,
  hasData: boolean,
): readonly MemberView[] {
  const removal = recordProblem(record, false);
  if (removal) throw refused(action, describeProblem(removal));
  if (view.hasQuorum)
    throw refused(action, "etcd has a quorum; run `heddle forget NAME` for servers that are gone");
  const own = view.members.find(({ id }) => id === record.id);
  // etcd panics when a learner is forced (etcd#13213).
  if (!own || own.isLearner || !hasData)
    throw refused(action, "this server has no voter's data; run this on a voter, or restore a backup");
  const lost = lostMembers(view, own.id);
  const left = view.members.filter((member) => !member.isLearner && !lost.includes(member));
  if (left.length > view.members.filter(({ isLearner }) => !isLearner).length / 2)
    throw refused(
      action,
      "a majority of the voters is running; start this server, and check that the servers reach each other",
    );
  return lost;
}

/** @throws ETCD_CHANGE_REFUSED unless the names are exactly those of the lost members */
export function assertConfirmed(lost: readonly MemberView[], gone: readonly string[]): void {
  const names = lost.map(labelOf);
  const wrong = gone.filter((name) => !names.includes(name));
  const missing = names.filter((name) => !gone.includes(name));
  if (wrong.length === 0 && missing.length === 0) return;
  const why =
    wrong.length > 0
      ? `${wrong.join(", ")} still responds, or is no other server`
      : `you have not confirmed the loss of ${missing.join(", ")}`;
  throw refused(action, `${why}; if the lost servers stay off, run \`${recoveryCommand(names)}\``);
}

/** Does nothing without a request. `onForced` runs once stores can open the new cluster. @throws ETCD_START */
export async function forceIfRequested(
  local: LocalMember,
  removeOthers: () => Promise<unknown>,
  onForced: () => void,
): Promise<void> {
  if (!local.record.isForcing && !(await accept(local))) return;
  local.options.directory.forceRequest = undefined;
  await local.restart(forcingFlags);
  await local.answering();
  // A learner can outlast the flag (etcd#20893).
  await removeOthers();
  await (await local.cluster()).markForced(await local.observe());
  await local.process.stop();
  local.save({ isForcing: false });
  try {
    await local.restart();
    await local.answering();
  } finally {
    onForced();
  }
}

/** Checks the request again, because the lost servers may have returned since it was written. */
async function accept(local: LocalMember): Promise<boolean> {
  const { directory } = local.options;
  const gone = directory.forceRequest?.gone;
  if (!Array.isArray(gone)) return false;
  try {
    await local.followSuccessor(local.record.members);
    assertConfirmed(membersToConfirm(await local.observe(), local.record, directory.hasData), gone);
    await local.program();
  } catch (error) {
    directory.forceRequest = { refusal: messageOf(error) };
    return false;
  }
  await local.process.stop();
  // The lost members may have switched to the next authority, whose name has the proof of the current one.
  const authority = await createEtcdAuthority(local.record.nextAuthority ?? local.record.authority);
  const replaced = admittedBy(local.record, Number.POSITIVE_INFINITY);
  local.save({
    isForcing: true,
    authority,
    nextAuthority: undefined,
    rejoins: false,
    replaced: [...new Set(replaced)],
  });
  return true;
}
