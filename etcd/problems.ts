/** The problems of the cluster as data, from which a server makes the rows of its status. */
import { type ClusterView, isUp, labelOf, type MemberView, votersOf } from "./cluster-view.ts";

export interface EtcdProblem {
  readonly cause:
    | "removed"
    | "data-lost"
    | "not-running"
    | "joining"
    | "no-quorum"
    | "member-down"
    | "member-foreign"
    | "two-voters"
    | "database-full"
    | "database-corrupt"
    | "restart-needed"
    | "step-failing";
  /** The name of the member concerned, or its address if it has never started. */
  readonly member?: string;
  /** The situation, then a semicolon and what to do. */
  readonly message: string;
}

/** `installed` is the version that a restart of the member `ownId` would run. */
export function clusterProblems(view: ClusterView, ownId?: string, installed?: string): EtcdProblem[] {
  const problems: EtcdProblem[] = [];
  const add = (cause: EtcdProblem["cause"], message: string) => problems.push({ cause, message });
  const voters = votersOf(view.members);
  if (!view.hasQuorum)
    add(
      "no-quorum",
      "etcd has no quorum; start the other servers, or run `heddle recover quorum --force` if they are gone for good",
    );
  problems.push(...view.members.flatMap((member) => memberProblem(member, view)));
  if (view.hasQuorum && voters.length === 2)
    add(
      "two-voters",
      "etcd has two voters, and the loss of either stops writes; keep both servers running, or join a third",
    );
  if (view.alarms.includes("NOSPACE"))
    add("database-full", "etcd's database is full and refuses writes; if this lasts, delete keys");
  if (view.alarms.includes("CORRUPT"))
    add("database-corrupt", "the members of etcd have different data; restore the fabric from a backup");
  const own = voters.find(({ id }) => id === ownId);
  if (
    voters.length === 1 &&
    own?.version !== undefined &&
    installed !== undefined &&
    installed !== own.version
  )
    add(
      "restart-needed",
      `etcd ${installed} is installed, but the only voter runs ${own.version}; restart it when writes may pause`,
    );
  return problems;
}

function memberProblem(view: MemberView, { hasQuorum }: ClusterView): EtcdProblem[] {
  const member = labelOf(view);
  if (isUp(view) || (view.state === "leaderless" && !hasQuorum)) return [];
  if (view.state === "foreign") {
    const message = `the etcd of ${member} belongs to another cluster; if the quorum was recovered there, purge this server and join again`;
    return [{ cause: "member-foreign", member, message }];
  }
  const what = view.state === "silent" ? "does not answer" : "does not reach the leader";
  const message = `the etcd of ${member} ${what}; check that server and its firewall${hasQuorum ? `, or run \`heddle server forget ${member}\`` : ""}`;
  return [{ cause: "member-down", member, message }];
}
