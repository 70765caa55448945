/** Examines the store and the servers. Pure. */
import type { FabricProblem, FabricStatus } from "../../api/index.ts";
import { nodesNamed } from "../../base/problems/index.ts";
import { someOf } from "../../base/text/index.ts";
import { splitHostPort } from "../../control/index.ts";
import { fabricProblem, rowProblem } from "../../daemon/process/index.ts";
import {
  type ExpectedServer,
  isLost,
  isPair,
  labelOf,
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

const lastKnown = "the server has lost its store, and shows their last known state";

/** For some seconds after a forced recovery, the lost majority still counts as present, and no row has named its loss. */
function justForced({ servers, store: { members } }: ServerFacts): FabricProblem[] {
  const working = members.filter((member) => !isLost(member)).length;
  if (working === 0 || servers.length <= 2 * working) return [];
  const facts = { kind: "forced", working, servers: servers.length } as const;
  return [fabricProblem({ code: "servers-too-few", facts, kind: "server", subject: "server count" })];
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
  const facts = { kind: "fabric", engine, self, leaderless, silent, members: members.length } as const;
  const lacksQuorum = leaderless.length > 0 && having("answering").length === 0;
  return fabricProblem({ code: lacksQuorum ? "store-no-quorum" : "store-lost", facts, ...common });
}

function lostMembers({ engine, members }: WatchedStore, self: string): FabricProblem[] {
  const counted = members.filter(({ isRemoved }) => !isRemoved);
  const left = {
    engine,
    self,
    working: counted.filter((member) => !isLost(member)).length,
    members: counted.length,
  };
  return members.filter(isLost).map((member) =>
    fabricProblem({
      code: "store-member-lost",
      facts: { ...member, ...left },
      kind: "store",
      subject: member.address,
      ...earliest([member]),
    }),
  );
}

function pair({ engine, members }: WatchedStore): FabricProblem[] {
  if (!isPair(members)) return [];
  return [fabricProblem({ code: "store-pair", facts: { engine }, kind: "store", subject: engine })];
}

function absence(
  server: ExpectedServer,
  { servers: all, store }: ServerFacts,
  causes: Causes,
): FabricProblem | undefined {
  const { name, address, state } = server;
  const subject = labelOf(server, all);
  const isLeft = (other: ExpectedServer) => other.state === "present" && !isMachineDown(other, causes);
  const facts = { name, address, label: subject, left: all.filter(isLeft).length, servers: all.length };
  const common = { kind: "server", subject, ...earliest([server]) } as const;
  if (isMachineDown(server, causes)) {
    const etcd = { hasEtcd: store.isReplicated, isAnswering: hasAnsweringMember(server, store, causes) };
    return fabricProblem({ ...common, code: "machine-down", facts: { ...facts, ...etcd }, node: name });
  }
  if (state !== "missing" || causes.explain("server-missing", name)) return undefined;
  return fabricProblem({ ...common, code: "server-missing", facts });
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
    const where = nodesNamed(names, "server");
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
