/** The problems of the cluster as data, from which a server makes the rows of its status. */
import { faultOf, isFabricError } from "../../../../base/errors/index.ts";
import type { Problem } from "../../../../base/problems/index.ts";
import { etcdPorts } from "./addresses.ts";
import {
  type ClusterView,
  hasLostMajority,
  isUp,
  labelOf,
  type MemberView,
  spareVoters,
  votersOf,
} from "./cluster-view.ts";
import type { Evidence } from "./evidence.ts";
import type { MemberRecord } from "./member-directory.ts";

export const differentData: Problem = { code: "etcd-diverged" };

/** Returns the reason why the member of this record can never run again. */
export function recordProblem(
  { phase, name, successor }: MemberRecord,
  isDataLost: boolean,
): Problem | undefined {
  const own = { subject: name, facts: { name } };
  if (phase !== "removed") return isDataLost ? { code: "etcd-data-lost", ...own } : undefined;
  if (successor === undefined) return { code: "etcd-removed", ...own };
  return { code: "etcd-replaced", subject: name, facts: { kind: "record", name, successor } };
}

/** `installed` is the version that a restart of this server's member would run, and `isReplaced` says that its file is new. */
export function clusterProblems(
  view: ClusterView,
  { id: ownId, publicAddress }: Pick<MemberRecord, "id" | "publicAddress">,
  evidence: Evidence,
  installed?: string,
  isReplaced = false,
): Problem[] {
  const problems: Problem[] = [];
  const voters = votersOf(view.members);
  if (!view.hasQuorum) problems.push(...quorumProblems(view, ownId, evidence, publicAddress !== undefined));
  // Without a quorum, that problem names the members.
  else
    for (const member of view.members)
      if (evidence.down.has(member.id)) problems.push(...memberProblem(member, member.id === ownId));
  if (view.alarms.includes("NOSPACE")) problems.push({ code: "etcd-full" });
  if (view.alarms.includes("CORRUPT")) problems.push(differentData);
  const own = voters.find(({ id }) => id === ownId);
  if (
    voters.length === 1 &&
    own?.version !== undefined &&
    installed !== undefined &&
    (installed !== own.version || isReplaced)
  )
    problems.push({ code: "etcd-restart-needed", facts: { installed, running: own.version } });
  return problems;
}

/** A third server promotes the second before it joins. Until it is a voter too, the quorum needs both others. */
export function stalledJoin({ hasQuorum, members }: ClusterView): Problem[] {
  const voters = votersOf(members).map(labelOf);
  const learner = members.find(({ isLearner }) => isLearner);
  if (!hasQuorum || voters.length !== 2 || !learner) return [];
  const subject = labelOf(learner);
  return [{ code: "etcd-join-stalled", subject, facts: { name: subject, voters } }];
}

/** Returns the other members that do not respond. */
export function lostMembers({ members }: ClusterView, ownId: string | undefined): readonly MemberView[] {
  return members.filter(({ id, state }) => id !== ownId && (state === "silent" || state === "foreign"));
}

function quorumProblems(
  view: ClusterView,
  ownId: string | undefined,
  evidence: Evidence,
  isPublic: boolean,
): Problem[] {
  // A majority with a leader takes writes, however late it answers.
  if (spareVoters(view.members) >= 0) return evidence.isQuorumOverdue ? [{ code: "etcd-slow" }] : [];
  // A server whose own disk stands still knows nothing about the others.
  if (!evidence.isQuorumLost || evidence.disk === "stalled") return [];
  const lost = lostMembers(view, ownId);
  const left = votersOf(view.members).filter((member) => !lost.includes(member));
  const survivor = left.find(({ id }) => id === ownId) ?? left[0];
  const facts = {
    lost: lost.map(labelOf),
    isPublic,
    isOwnSilent: view.members.some(({ id, state }) => id === ownId && state === "silent"),
    isMajorityGone: evidence.isMajorityGone && hasLostMajority(view, ownId),
    survivor: survivor && labelOf(survivor),
  };
  return [{ code: "etcd-no-quorum", facts }];
}

/** `isLasting` is true when several starts have failed, which the advice to give up the data needs. */
export function startProblem(
  record: MemberRecord,
  failure: unknown,
  isLasting: boolean,
  directory: string,
): Problem {
  const { name: subject, members, id } = record;
  const { fault, reason } = isFabricError(failure) ? failure.details : {};
  const facts = { name: subject, directory, reason: `${reason}` };
  if (fault === "full" || fault === "refusing")
    return { code: "etcd-disk-unusable", subject, facts: { ...facts, isFull: fault === "full" } };
  if (fault !== "damaged" || !isLasting)
    return { code: "etcd-not-running", subject, facts: faultOf(failure) };
  const hasCopy = members.some((member) => member.id !== id && !member.isLearner);
  return { code: "etcd-data-damaged", subject, facts: { ...facts, hasCopy } };
}

/** Replaces the advice to start or forget a server that is known to run. */
export function besideRunning(
  problems: readonly Problem[],
  running: readonly string[],
  own: string,
): Problem[] {
  return problems.map((problem) => {
    if (problem.code !== "etcd-member-down") return problem;
    const { name } = problem.facts;
    return { ...problem, facts: { ...problem.facts, wasRunning: name !== own && running.includes(name) } };
  });
}

function memberProblem(view: MemberView, isOwn: boolean): Problem[] {
  const name = labelOf(view);
  // A member without a name is joining, or is removed in time.
  if (isUp(view) || view.name === "") return [];
  if (view.state === "foreign") return [{ code: "etcd-member-foreign", subject: name, facts: { name } }];
  const facts = { name, isSilent: view.state === "silent", isOwn, ports: etcdPorts };
  return [{ code: "etcd-member-down", subject: name, facts }];
}
