/** Examines the store and the servers. Pure. */
import type { FabricProblem, FabricStatus } from "../../api/index.ts";
import { count, shellWord, someOf } from "../../base/text/index.ts";
import { splitHostPort } from "../../control/index.ts";
import { rowProblem } from "../../daemon/process/status/row-problem.ts";
import {
  type ExpectedServer,
  isLost,
  isPair,
  type WatchedMember,
  type WatchedStore,
} from "../../daemon/server/index.ts";
import type { Causes } from "./causes.ts";
import { earliest, type Findings } from "./findings.ts";

export interface ServerFacts {
  readonly servers: readonly ExpectedServer[];
  readonly store: WatchedStore;
  /** Unix time of this server's last contact with the store. */
  readonly storeContactAtMs: number;
}

export function examineServers(
  facts: ServerFacts,
  causes: Causes,
): Findings<"servers" | "store" | "observedBy"> {
  const { servers } = facts;
  const { isReplicated, ...store } = facts.store;
  const self = servers.find(({ isSelf }) => isSelf);
  const observedBy = self ? labelOf(self, servers) : "";
  const isStoreLost = store.state === "lost";
  const rows = rowProblems(servers, causes).filter(({ subject }) => !isStoreLost || subject !== "store");
  const refusesWrites = store.state === "ok" && rows.some(({ subject }) => subject === "store");
  const ofMembers = isReplicated ? [] : [...lostMembers(store, observedBy), ...pair(store)];
  const ofLoss = rows.some(({ subject }) => subject === "etcd") ? [] : [lostStore(facts, observedBy)];
  const problems = [
    ...(isStoreLost ? ofLoss : ofMembers),
    ...(isStoreLost ? [] : servers.flatMap((server) => absence(server, facts, causes) ?? [])),
    ...causes.cuts.problems,
    ...rows,
  ];
  return {
    observedBy,
    servers: servers.map(({ isSelf: _, rows: __, ...server }) => server),
    store: {
      ...store,
      ...(refusesWrites && { state: "degraded" }),
      members: store.members.map(
        ({ voterId: _, isRemoved: __, removal: ___, server: ____, ...member }) => member,
      ),
    },
    problems: problems.length === 0 && isReplicated ? justForced(facts) : problems,
    unobserved: isStoreLost
      ? [{ subject: "other servers, nodes, paths, pools and checks", reason: lastKnown }]
      : unobservedOf(facts),
  };
}

const replacementPage = "docs/operations/own-etcd.md";
const lastKnown = "the server has lost its store, and shows their last known state";

/** Returns the name, or the address if the name is not unique. `heddle server forget` accepts both. */
function labelOf(server: ExpectedServer, all: readonly ExpectedServer[]): string {
  return all.some((other) => other !== server && other.name === server.name) ? server.address : server.name;
}

/** For some seconds after a forced recovery, the lost majority still counts as present, and no row has named its loss. */
function justForced({ servers, store: { members } }: ServerFacts): FabricProblem[] {
  const working = members.filter((member) => !isLost(member)).length;
  if (working === 0 || servers.length <= 2 * working) return [];
  return [
    {
      code: "servers-too-few",
      kind: "server",
      subject: "server count",
      summary: `only ${working} of the fabric's ${servers.length} servers can be seen in etcd`,
      fix: "if the others are lost, add servers with `heddle token create --role server`",
    },
  ];
}

function lostStore(
  { store: { engine, members }, storeContactAtMs }: ServerFacts,
  self: string,
): FabricProblem {
  const having = (state: string) =>
    members.filter((each) => each.state === state).map(({ address }) => address);
  const leaderless = having("leaderless");
  const silent = having("silent");
  const common = { kind: "store", subject: engine, sinceMs: storeContactAtMs } as const;
  const effect = "nothing can be registered or changed through it";
  if (leaderless.length > 0 && having("answering").length === 0) {
    const others = silent.length > 0 ? `, and no response comes from ${someOf(silent)}` : "";
    return {
      code: "store-no-quorum",
      ...common,
      summary: `${engine} has lost its quorum: there is no leader at ${someOf(leaderless)}${others}; ${effect}`,
      fix: `start the members or repair the network between them, until ${Math.floor(members.length / 2) + 1} of ${members.length} work; if they are lost for good, see docs/operations/recovery.md`,
    };
  }
  const cause = silent.length > 0 ? `: no response comes from ${someOf(silent)}` : "";
  return {
    code: "store-lost",
    ...common,
    summary: `server ${self} has lost its store ${engine}${cause}; ${effect}`,
    fix: "check the store and the network to it; `heddle status --fabric` at another server shows whether only this one is affected",
  };
}

function lostMembers({ engine, members }: WatchedStore, self: string): FabricProblem[] {
  const counted = members.filter(({ isRemoved }) => !isRemoved);
  const working = `${counted.filter((member) => !isLost(member)).length} of ${count(counted.length, "member")} left`;
  const describe = ({ address, state, isRemoved, removal }: WatchedMember) => {
    if (isRemoved)
      return {
        summary: `--store of server ${self} names ${address}, which is not a member of ${engine} and does not respond`,
        fix: `add a member at this address (${replacementPage}), or restart the servers with the current members in --store`,
      };
    if (state === "leaderless")
      return {
        summary: `${engine} member ${address} has no leader; ${working}`,
        fix: "repair the network between it and the other members",
      };
    const replace = removal
      ? `run \`${removal}\` on a server's host, and add a new member (${replacementPage})`
      : `replace it in ${engine}, and restart the servers with the current members in --store`;
    return {
      summary: `${engine} member ${address} does not respond to server ${self}; ${working}`,
      fix: `start it, or repair the network to it; if it is lost for good, ${replace}`,
    };
  };
  return members.filter(isLost).map((member) => ({
    code: "store-member-lost",
    kind: "store",
    subject: member.address,
    ...describe(member),
    ...earliest([member]),
  }));
}

function pair({ engine, members }: WatchedStore): FabricProblem[] {
  if (!isPair(members)) return [];
  const summary = `${engine} has only 2 members, so the loss of either one ends its quorum`;
  const fix = `add a third member with \`etcdctl member add\` (${replacementPage})`;
  return [{ code: "store-pair", kind: "store", subject: engine, summary, fix }];
}

function absence(
  server: ExpectedServer,
  { servers: all, store }: ServerFacts,
  causes: Causes,
): FabricProblem | undefined {
  const { name, address, state } = server;
  const subject = labelOf(server, all);
  const isLeft = (other: ExpectedServer) => other.state === "present" && !isMachineDown(other, causes);
  const left = `${all.filter(isLeft).length} of ${count(all.length, "server")} left`;
  const common = { kind: "server", subject, ...earliest([server]) } as const;
  if (isMachineDown(server, causes)) {
    const what = hasAnsweringMember(server, store, causes)
      ? `Heddle has stopped or hangs on machine ${name} at ${address}, whose etcd still answers`
      : `machine ${name} at ${address} is down or cut off, with its ${store.isReplicated ? "server, its etcd" : "server"} and its node`;
    return {
      ...common,
      code: "machine-down",
      node: name,
      summary: `${what}, so DNS leaves out its services; ${left}`,
      fix: `start it, or run \`heddle status\` there; if it is lost for good, run \`heddle forget ${shellWord(name)}\``,
    };
  }
  if (state !== "missing" || causes.explain("server-missing", name)) return undefined;
  return {
    ...common,
    code: "server-missing",
    summary: `server ${name} at ${address} has stopped, or cannot reach the store; ${left}`,
    fix: `start it, or run \`heddle status\` on its host; if it is retired, run \`heddle server forget ${shellWord(subject)}\``,
  };
}

/** etcd outlives its server, so an answer shows that the machine and its network work. */
function hasAnsweringMember({ name, address }: ExpectedServer, store: WatchedStore, causes: Causes): boolean {
  if (!store.isReplicated || causes.has("etcd-member-down", name)) return false;
  const { host } = splitHostPort(address);
  return store.members.some(
    (each) =>
      each.state === "answering" &&
      (each.server ? each.server === name : splitHostPort(each.address).host === host),
  );
}

function isMachineDown(server: ExpectedServer, causes: Causes): boolean {
  return causes.has("machine-down", server.name) && !causes.explain("machine-down", server.name);
}

/** Servers share most of their state, so a row that several have is one problem. */
function rowProblems(servers: readonly ExpectedServer[], causes: Causes): FabricProblem[] {
  const all = servers.flatMap((server) =>
    (server.rows ?? [])
      .filter(({ code, subject = server.name }) => !causes.explain(code, subject))
      .filter((row) => !causes.cuts.explain(row))
      .map((row) => ({ ...row, server })),
  );
  return [...Map.groupBy(all, ({ name, summary }) => `${name} ${summary}`).values()].flatMap((rows) => {
    const names = rows.map(({ server }) => labelOf(server, servers));
    const where = `${names.length === 1 ? "server" : "servers"} ${someOf(names)}`;
    return rows.slice(0, 1).map((row) => rowProblem({ ...row, ...earliest(rows) }, where));
  });
}

function unobservedOf({ servers, store: { engine, members } }: ServerFacts): FabricStatus["unobserved"] {
  const silent = servers.filter(({ state, rows }) => state === "present" && !rows);
  const unasked = members.filter(({ state }) => state === "unobserved").map(({ address }) => address);
  return [
    ...silent.map((server) => ({
      subject: `components of server ${labelOf(server, servers)}`,
      reason: "no report yet",
    })),
    ...(unasked.length > 0
      ? [{ subject: `${engine} at ${someOf(unasked)}`, reason: "not probed; list every member in --store" }]
      : []),
  ];
}
