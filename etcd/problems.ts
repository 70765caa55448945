/** The problems of the cluster as data, from which a server makes the rows of its status. */
import type { Problem, ProblemCode } from "../base/problems/index.ts";
import { type ClusterView, isUp, labelOf, type MemberView, votersOf } from "./cluster-view.ts";
import type { MemberRecord } from "./member-directory.ts";

const token = "`heddle token create --role server`";

export const differentData: Problem = {
  code: "etcd-diverged",
  summary: "the members of etcd have different data",
  fix: "restore the fabric from a backup",
};

/** Returns the reason why the member of this record can never run again. */
export function recordProblem(
  { phase, name, successor }: MemberRecord,
  isDataLost: boolean,
): Problem | undefined {
  const own = (code: ProblemCode, summary: string, fix: string) => ({ code, subject: name, summary, fix });
  const again = (where: string) => `run ${token} on ${where}, and join ${name} again with that token`;
  if (phase === "removed" && successor !== undefined)
    return own(
      "etcd-replaced",
      `${successor} has recovered the quorum without ${name}, whose store is outdated and takes no writes`,
      again(successor),
    );
  if (phase === "removed")
    return own(
      "etcd-removed",
      `${name} is no longer a member of etcd`,
      `${again("a server")}; to keep the machine only as a node, take a token from \`heddle token create --node ${name}\` instead`,
    );
  if (!isDataLost) return undefined;
  return own(
    "etcd-data-lost",
    `${name} has lost etcd's data`,
    `run \`heddle server forget ${name}\` on another server, then ${again("it")}`,
  );
}

/** `installed` is the version that a restart of this server's member would run. */
export function clusterProblems(
  view: ClusterView,
  { id: ownId }: Pick<MemberRecord, "id">,
  installed?: string,
): Problem[] {
  const problems: Problem[] = [];
  const add = (code: ProblemCode, summary: string, fix: string) => problems.push({ code, summary, fix });
  const voters = votersOf(view.members);
  if (!view.hasQuorum)
    add("etcd-no-quorum", "etcd has no quorum, so nothing can be changed", quorumFix(view, ownId));
  problems.push(...view.members.flatMap((member) => memberProblem(member, view)));
  if (view.alarms.includes("NOSPACE"))
    add("etcd-full", "etcd's database is full and refuses writes", "if this lasts, delete keys");
  if (view.alarms.includes("CORRUPT")) problems.push(differentData);
  const own = voters.find(({ id }) => id === ownId);
  if (
    voters.length === 1 &&
    own?.version !== undefined &&
    installed !== undefined &&
    installed !== own.version
  )
    add(
      "etcd-restart-needed",
      `etcd ${installed} is installed, but the only voter runs ${own.version}`,
      "restart the machine when writes may pause",
    );
  return problems;
}

/** A third server promotes the second before it joins. Until it is a voter too, the quorum needs both others. */
export function stalledJoin({ hasQuorum, members }: ClusterView): Problem[] {
  const voters = votersOf(members).map(labelOf);
  const learner = members.find(({ isLearner }) => isLearner);
  if (!hasQuorum || voters.length !== 2 || !learner) return [];
  const subject = labelOf(learner);
  const summary = `the join of ${subject} has stalled, so the loss of ${voters.join(" or ")} stops all writes`;
  const fix = `repeat the join there, or run \`heddle server forget ${subject}\``;
  return [{ code: "etcd-join-stalled", subject, summary, fix }];
}

/** Returns the other members that do not respond. */
export function lostMembers({ members }: ClusterView, ownId: string | undefined): readonly MemberView[] {
  return members.filter(({ id, state }) => id !== ownId && (state === "silent" || state === "foreign"));
}

export function recoveryCommand(lost: readonly MemberView[]): string {
  return `heddle recover quorum --force --gone ${lost.map(labelOf).join(" ")}`;
}

function quorumFix(view: ClusterView, ownId: string | undefined): string {
  const lost = lostMembers(view, ownId);
  if (lost.length === 0) return `check that the servers reach each other`;
  // A server that does not even hear its own member knows nothing about the others, and must not advise a recovery.
  if (view.members.some(({ id, state }) => id === ownId && state === "silent"))
    return `this server's own member does not answer either, so check its load and its disk, and run \`heddle server ls\` on another server`;
  const left = votersOf(view.members).filter((member) => !lost.includes(member));
  const survivor = left.find(({ id }) => id === ownId) ?? left[0];
  const way = survivor
    ? `run \`${recoveryCommand(lost)}\` on ${labelOf(survivor)}`
    : "restore the fabric from a backup, because a learner cannot take over";
  return `start ${lost.map(labelOf).join(", ")} or repair the network; if that is impossible, ${way}`;
}

function memberProblem(view: MemberView, { hasQuorum }: ClusterView): Problem[] {
  const member = labelOf(view);
  // Without a quorum, that problem names the members. A member without a name is joining, or is removed in time.
  if (isUp(view) || !hasQuorum || view.name === "") return [];
  const forget = `run \`heddle forget ${member}\``;
  if (view.state === "foreign") {
    const summary = `the etcd at the address of ${member} belongs to another cluster`;
    return [{ code: "etcd-member-foreign", subject: member, summary, fix: forget }];
  }
  const what = view.state === "silent" ? "does not answer" : "does not reach the leader";
  const fix = `start that server, or check its firewall; if it is lost for good, ${forget}`;
  return [{ code: "etcd-member-down", subject: member, summary: `the etcd of ${member} ${what}`, fix }];
}
