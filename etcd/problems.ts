/** The problems of the cluster as data, from which a server makes the rows of its status. */
import { type ClusterView, isUp, labelOf, type MemberView, votersOf } from "./cluster-view.ts";
import type { MemberRecord } from "./member-directory.ts";

export interface EtcdProblem {
  readonly cause:
    | "removed"
    | "replaced"
    | "data-lost"
    | "not-running"
    | "joining"
    | "no-quorum"
    | "member-down"
    | "member-foreign"
    | "two-servers"
    | "join-stalled"
    | "database-full"
    | "database-corrupt"
    | "no-program"
    | "restart-needed"
    | "step-failing";
  /** The name of the member concerned, or its address if it has never started. */
  readonly member?: string;
  /** The situation, then a semicolon and what to do. */
  readonly message: string;
}

type Own = Pick<MemberRecord, "id" | "wasRedundant">;

const token = "`heddle token create --role server`";

export const differentData: EtcdProblem = {
  cause: "database-corrupt",
  message: "the members of etcd have different data; restore the fabric from a backup",
};

/** Returns the reason why the member of this record can never run again. */
export function recordProblem(
  { phase, name, successor }: MemberRecord,
  isDataLost: boolean,
): EtcdProblem | undefined {
  const own = (cause: EtcdProblem["cause"], message: string) => ({ cause, member: name, message });
  const again = (where: string) => `run ${token} on ${where}, and join ${name} again with that token`;
  if (phase === "removed" && successor !== undefined)
    return own(
      "replaced",
      `${successor} has recovered the quorum without ${name}, whose store is outdated and takes no writes; ${again(successor)}`,
    );
  if (phase === "removed")
    return own(
      "removed",
      `${name} is no longer a member of etcd; ${again("a server")}; to keep the machine only as a node, take a token from \`heddle token create --node ${name}\` instead`,
    );
  if (!isDataLost) return undefined;
  return own(
    "data-lost",
    `${name} has lost etcd's data; run \`heddle server forget ${name}\` on another server, then ${again("it")}`,
  );
}

/** `installed` is the version that a restart of this server's member would run. */
export function clusterProblems(
  view: ClusterView,
  { id: ownId, wasRedundant }: Own,
  installed?: string,
): EtcdProblem[] {
  const problems: EtcdProblem[] = [];
  const add = (cause: EtcdProblem["cause"], message: string) => problems.push({ cause, message });
  const voters = votersOf(view.members);
  if (!view.hasQuorum) add("no-quorum", noQuorum(view, ownId));
  problems.push(...view.members.flatMap((member) => memberProblem(member, view)));
  // Two servers are no problem on the way from one to three.
  if (view.hasQuorum && view.members.length === 2 && wasRedundant)
    add(
      "two-servers",
      `only two servers are left, and the loss of one can stop all writes; run ${token}, and join a third server with that token`,
    );
  if (view.alarms.includes("NOSPACE"))
    add("database-full", "etcd's database is full and refuses writes; if this lasts, delete keys");
  if (view.alarms.includes("CORRUPT")) problems.push(differentData);
  const own = voters.find(({ id }) => id === ownId);
  if (
    voters.length === 1 &&
    own?.version !== undefined &&
    installed !== undefined &&
    installed !== own.version
  )
    add(
      "restart-needed",
      `etcd ${installed} is installed, but the only voter runs ${own.version}; restart the machine when writes may pause`,
    );
  return problems;
}

/** A third server promotes the second before it joins. Until it is a voter too, the quorum needs both others. */
export function stalledJoin({ hasQuorum, members }: ClusterView): EtcdProblem[] {
  const voters = votersOf(members).map(labelOf);
  const learner = members.find(({ isLearner }) => isLearner);
  if (!hasQuorum || voters.length !== 2 || !learner) return [];
  const member = labelOf(learner);
  const message = `the join of ${member} has stalled, so the loss of ${voters.join(" or ")} stops all writes; repeat the join there, or run \`heddle server forget ${member}\``;
  return [{ cause: "join-stalled", member, message }];
}

/** Returns the other members that do not respond. */
export function lostMembers({ members }: ClusterView, ownId: string | undefined): readonly MemberView[] {
  return members.filter(({ id, state }) => id !== ownId && (state === "silent" || state === "foreign"));
}

export function recoveryCommand(lost: readonly MemberView[]): string {
  return `heddle recover quorum --force --gone ${lost.map(labelOf).join(" ")}`;
}

function noQuorum(view: ClusterView, ownId: string | undefined): string {
  const lost = lostMembers(view, ownId);
  const situation = "etcd has no quorum, so nothing can be changed";
  if (lost.length === 0) return `${situation}; check that the servers reach each other`;
  // A server that does not even hear its own member knows nothing about the others, and must not advise a recovery.
  if (view.members.some(({ id, state }) => id === ownId && state === "silent"))
    return `${situation}; this server's own member does not answer either, so check its load and its disk, and run \`heddle server ls\` on another server`;
  const left = votersOf(view.members).filter((member) => !lost.includes(member));
  const survivor = left.find(({ id }) => id === ownId) ?? left[0];
  const way = survivor
    ? `run \`${recoveryCommand(lost)}\` on ${labelOf(survivor)}`
    : "restore the fabric from a backup, because a learner cannot take over";
  return `${situation}; start ${lost.map(labelOf).join(", ")} or repair the network; if that is impossible, ${way}`;
}

function memberProblem(view: MemberView, { hasQuorum }: ClusterView): EtcdProblem[] {
  const member = labelOf(view);
  // Without a quorum, that problem names the members. A member without a name is joining, or is removed in time.
  if (isUp(view) || !hasQuorum || view.name === "") return [];
  const forget = `run \`heddle server forget ${member}\``;
  if (view.state === "foreign") {
    const message = `the etcd at the address of ${member} belongs to another cluster; ${forget}`;
    return [{ cause: "member-foreign", member, message }];
  }
  const what = view.state === "silent" ? "does not answer" : "does not reach the leader";
  const message = `the etcd of ${member} ${what}; start that server, or check its firewall; if it is lost for good, ${forget}`;
  return [{ cause: "member-down", member, message }];
}
