/** Combines the servers that the fabric expects with the members of their store. Pure. */
import type { ServerList } from "../../../api/index.ts";
import { describeProblem, type Problem } from "../../../base/problems/index.ts";
import { splitHostPort } from "../../../control/index.ts";
import type { ExpectedServer } from "../reports/server-roster.ts";
import type { WatchedStore } from "../reports/watched-store.ts";
import type { ClusterView, MemberView } from "./member/cluster-view.ts";

type Server = Omit<ExpectedServer, "rows" | "isSelf">;

/** A server that has changed its address has a record for each, so the address decides first. */
export function serverOfMember(member: MemberView, servers: readonly Server[]): Server | undefined {
  const ordered = servers.toSorted((a, b) => Number(a.state === "missing") - Number(b.state === "missing"));
  return (
    ordered.find(({ address }) => splitHostPort(address).host === member.address) ??
    // Behind NAT, the address of a server is unique only together with its name.
    ordered.find(
      ({ name, address }) =>
        name === member.machine?.hostName && splitHostPort(address).host === member.machine.privateAddress,
    ) ??
    ordered.find(({ name }) => name.toLowerCase() === member.name.toLowerCase())
  );
}

/** `servers` is undefined if no server can tell them. */
export function replicatedList(
  view: ClusterView,
  servers: readonly Server[] | undefined,
  problems: readonly Problem[],
): ServerList {
  const withMember = view.members.map((member) => {
    const { id, name, address, state, version, databaseBytes, isLeader } = member;
    const server = serverOfMember(member, servers ?? []);
    return {
      ...(server ? shown(server) : { id, address, state: "unobserved" as const }),
      name: name || address,
      role: member.isLearner ? ("learner" as const) : ("voter" as const),
      isLeader: isLeader && view.hasQuorum,
      etcd: { address, state, ...(version && { version }), ...(databaseBytes && { databaseBytes }) },
    };
  });
  const others = (servers ?? []).filter(({ id }) => !withMember.some((each) => each.id === id));
  return {
    store: "replicated",
    hasQuorum: view.hasQuorum,
    lossesSurvived: Math.min(view.lossesSurvived, servers ? spareServers(servers) : view.lossesSurvived),
    servers: [...withMember, ...others.map(shown)],
    problems: problems.map(describeProblem),
  };
}

/** The list for an embedded store, or for an etcd or Consul of the operator. */
export function plainList(store: WatchedStore, isShared: boolean, servers: readonly Server[]): ServerList {
  const counted = store.members.filter(({ isRemoved }) => !isRemoved);
  const working = counted.filter(({ state }) => state === "answering" || state === "unobserved");
  const spareMembers = working.length - (Math.floor(counted.length / 2) + 1);
  const hasQuorum = store.state !== "lost";
  return {
    store: isShared ? "external" : "embedded",
    hasQuorum,
    lossesSurvived: hasQuorum ? Math.max(0, Math.min(spareMembers, spareServers(servers))) : 0,
    servers: servers.map((server) => ({
      ...shown(server),
      ...(!isShared && { role: "voter", isLeader: true }),
    })),
    problems: [],
  };
}

function shown({ id, name, address, state, version }: Server): ServerList["servers"][number] {
  return { id, name, address, state, version, role: "none", isLeader: false };
}

/** One server is enough, as long as the store works. */
function spareServers(servers: readonly Server[]): number {
  return Math.max(0, servers.filter(({ state }) => state === "present").length - 1);
}
