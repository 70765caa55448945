/** The problems of the cluster as data, from which a server makes the rows of its status. */
import { faultOf, isFabricError } from "../../../../base/errors/index.ts";
import { type Problem, type ProblemCode, problemOfFault } from "../../../../base/problems/index.ts";
import { shellWord } from "../../../../base/text/index.ts";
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
  if (phase === "removed" && successor !== undefined)
    return own(
      "etcd-replaced",
      `${successor} has recovered the quorum or reset the CA without ${name}, whose store is outdated and takes no writes`,
      joinAgain(name, successor),
    );
  if (phase === "removed")
    return own(
      "etcd-removed",
      `${name} is no longer a member of etcd`,
      `${joinAgain(name, "a server")}; to keep the machine only as a node, take a token from \`heddle token create --node ${shellWord(name)}\` instead`,
    );
  if (!isDataLost) return undefined;
  return own("etcd-data-lost", `${name} has lost etcd's data`, replacement(name));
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
  const add = (code: ProblemCode, summary: string, fix: string) => problems.push({ code, summary, fix });
  const voters = votersOf(view.members);
  if (!view.hasQuorum) problems.push(...quorumProblems(view, ownId, evidence, publicAddress !== undefined));
  // Without a quorum, that problem names the members.
  else
    for (const member of view.members)
      if (evidence.down.has(member.id)) problems.push(...memberProblem(member, member.id === ownId));
  if (view.alarms.includes("NOSPACE"))
    add("etcd-full", "etcd's database is full and refuses writes", "if this lasts, delete keys");
  if (view.alarms.includes("CORRUPT")) problems.push(differentData);
  const own = voters.find(({ id }) => id === ownId);
  if (
    voters.length === 1 &&
    own?.version !== undefined &&
    installed !== undefined &&
    (installed !== own.version || isReplaced)
  )
    add(
      "etcd-restart-needed",
      `etcd ${installed} is installed, but the only voter runs ${installed === own.version ? "an earlier build" : own.version}`,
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
  const fix = `repeat the join there, or run \`heddle server forget ${shellWord(subject)}\``;
  return [{ code: "etcd-join-stalled", subject, summary, fix }];
}

/** Returns the other members that do not respond. */
export function lostMembers({ members }: ClusterView, ownId: string | undefined): readonly MemberView[] {
  return members.filter(({ id, state }) => id !== ownId && (state === "silent" || state === "foreign"));
}

export function recoveryCommand(lost: readonly MemberView[]): string {
  return `heddle recover quorum --force --gone ${lost.map(labelOf).map(shellWord).join(" ")}`;
}

function quorumProblems(
  view: ClusterView,
  ownId: string | undefined,
  evidence: Evidence,
  isPublic: boolean,
): Problem[] {
  // A majority with a leader takes writes, however late it answers.
  if (spareVoters(view.members) >= 0) {
    const summary = "etcd has its majority, but answers late, so writes are slow or time out";
    const fix = "check the disks and the load of the servers, and the network between them";
    return evidence.isQuorumOverdue ? [{ code: "etcd-slow", summary, fix }] : [];
  }
  // A server whose own disk stands still knows nothing about the others.
  if (!evidence.isQuorumLost || evidence.disk === "stalled") return [];
  const summary = "etcd has no quorum, so nothing can be changed";
  // Servers behind a firewall cannot tell this one of its removal or of its new address.
  const first = isPublic
    ? "if `heddle server ls` shows a quorum on another server, follow its advice, or join again if it lacks this one; otherwise "
    : "";
  return [{ code: "etcd-no-quorum", summary, fix: first + quorumFix(view, ownId, evidence) }];
}

function quorumFix(view: ClusterView, ownId: string | undefined, { isMajorityGone }: Evidence): string {
  const lost = lostMembers(view, ownId);
  if (lost.length === 0) return "check that the servers reach each other";
  // A server that does not even hear its own member knows nothing about the others, and must not advise a recovery.
  if (view.members.some(({ id, state }) => id === ownId && state === "silent"))
    return `start ${lost.map(labelOf).join(", ")} or repair the network; this server's own member does not answer either, so also run \`heddle server ls\` on another server`;
  const repair = `start ${lost.map(labelOf).join(", ")} or repair the network`;
  if (!isMajorityGone || !hasLostMajority(view, ownId))
    return `${repair}; if this lasts, the status names a further way`;
  const left = votersOf(view.members).filter((member) => !lost.includes(member));
  const survivor = left.find(({ id }) => id === ownId) ?? left[0];
  const way = survivor
    ? `run \`${recoveryCommand(lost)}\` on ${labelOf(survivor)}`
    : "restore the fabric from a backup, because a learner cannot take over";
  return `${repair}; if that is impossible, ${way}`;
}

export function diskProblems({ name }: MemberRecord, { disk }: Evidence, directory: string): Problem[] {
  if (disk === "ok") return [];
  const [code, state] =
    disk === "slow"
      ? (["etcd-disk-slow", "is slow, so writes are late whenever etcd needs this server"] as const)
      : (["etcd-disk-stalled", "stands still, so its etcd takes no part in the quorum"] as const);
  const fix = `check the storage below ${directory} on ${name}; stop what keeps it busy, or give it a faster disk`;
  return [{ code, subject: name, summary: `the disk of ${name} ${state}`, fix }];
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
  if (fault === "full" || fault === "refusing") {
    const [state, cure] =
      fault === "full" ? ["is full", "make room"] : [`refuses writes (${reason})`, "repair the file system"];
    const fix = `${cure} below ${directory} on ${subject}; etcd then starts by itself`;
    return {
      code: "etcd-disk-unusable",
      subject,
      summary: `the disk of ${subject} ${state}, so its etcd cannot run`,
      fix,
    };
  }
  if (fault !== "damaged" || !isLasting)
    return { ...problemOfFault("etcd-not-running", faultOf(failure)), subject };
  const summary = `the etcd of ${subject} cannot start, because its data is damaged (${reason})`;
  const hasCopy = members.some((member) => member.id !== id && !member.isLearner);
  const fix = hasCopy
    ? replacement(subject)
    : "restore the fabric from a backup, because no other server votes";
  return { code: "etcd-data-damaged", subject, summary, fix };
}

function replacement(name: string): string {
  return `run \`heddle server forget ${shellWord(name)}\` on another server, then ${joinAgain(name, "it")}`;
}

function joinAgain(name: string, where: string): string {
  return `run ${token} on ${where}, and join ${name} again with that token`;
}

/** Replaces the advice to start or forget a server that is known to run. */
export function besideRunning(
  problems: readonly Problem[],
  running: readonly string[],
  own: string,
): Problem[] {
  return problems.map((problem) => {
    const { code, subject = "" } = problem;
    const isApart = code === "etcd-member-down" && subject !== own && running.includes(subject);
    return isApart
      ? {
          ...problem,
          fix: `${reconnect(subject)}; its server was running a moment ago, so also see its own status`,
        }
      : problem;
  });
}

function reconnect(member: string): string {
  return `repair the network between ${member} and the other servers, or open TCP ports ${Object.values(etcdPorts).join(" and ")} in their firewalls`;
}

function memberProblem(view: MemberView, isOwn: boolean): Problem[] {
  const member = labelOf(view);
  // A member without a name is joining, or is removed in time.
  if (isUp(view) || view.name === "") return [];
  const forget = `run \`heddle forget ${shellWord(member)}\``;
  if (view.state === "foreign") {
    const summary = `the etcd at the address of ${member} belongs to another cluster`;
    return [{ code: "etcd-member-foreign", subject: member, summary, fix: forget }];
  }
  const what = view.state === "silent" ? "does not answer" : "does not reach the leader";
  const ofSilent = isOwn
    ? `check the firewall of ${member}; if its process etcd hangs, end it with \`kill -9\`, and the server starts it again`
    : `start that server, or check its firewall and its own status; if it is lost for good, ${forget}`;
  const fix = view.state === "silent" ? ofSilent : reconnect(member);
  return [{ code: "etcd-member-down", subject: member, summary: `the etcd of ${member} ${what}`, fix }];
}
