/** The part behind `heddle server ls`, `leave`, `forget` and `expect`, with the rows and the metrics of the replicated store. */
import { execFile } from "node:child_process";
import { type ComponentStatus, gauge, type Metric, problemRows } from "../../../api/index.ts";
import { Runner } from "../../../base/clock/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { count } from "../../../base/text/index.ts";
import { IntendedServers } from "../replication/intended-servers.ts";
import type { EtcdMember } from "../replication/member/etcd-member.ts";
import { replicationPart } from "../replication/part.ts";
import { ServerCluster } from "../replication/server-cluster.ts";
import { serverPart } from "../server-part.ts";
import { majorityPart } from "./majority.ts";
import { registryPart, storePart } from "./state.ts";
import { tokensPart } from "./tokens.ts";
import { serverWatchPart } from "./watch.ts";

/** A short interval is cheap, because a pass calls etcd only when it has to forget a server. */
const followEveryMs = 1000;

export const clusterPart = serverPart({
  name: "cluster",
  needs: {
    replication: replicationPart,
    storage: storePart,
    catalog: registryPart,
    watch: serverWatchPart,
    templates: tokensPart,
    reads: majorityPart,
  },
  async open(
    { clock, teardown, parts, onRolledBack },
    { replication, storage, catalog, watch, templates, reads },
  ) {
    const delist = () => Promise.all(parts.hooks.map(async (hooks) => hooks.delist?.()));
    const onForgotten = () => {
      for (const hooks of parts.hooks) hooks.serverForgotten?.();
    };
    const intended = await IntendedServers.open(storage.store, clock);
    teardown.add("intended servers", () => intended.close());
    const rendezvous = () => replication.rendezvous(storage.store);
    const cluster = new ServerCluster({
      replication,
      storage,
      watch,
      intended,
      rendezvous,
      clock,
      barrier: () => catalog.registry.barrier(),
      delist,
      vacateSeat: reads.forget,
      onForgotten,
      templates,
    });
    let runner: Runner | undefined;
    const tend = (member: EtcdMember) => {
      // The open store has the previous authority, and cannot reach the new cluster.
      member.onForced(() => onRolledBack?.());
      let isRetired = false;
      let isMeeting = false;
      const pass = async () => {
        if (!isMeeting) (await rendezvous()).serve(member);
        isMeeting = true;
        await cluster.follow(member);
        if (isRetired || !member.isRemoved || cluster.isLeaving) return;
        // Its certificate would still open the other members.
        isRetired = true;
        onRolledBack?.("this server is no longer a member of etcd, and stops");
      };
      runner = new Runner({ action: "follow the members of etcd", clock, intervalMs: followEveryMs, pass });
      runner.request();
    };
    return {
      backends: { cluster },
      beforeReset: () => cluster.replaceAuthority(),
      serve() {
        teardown.add("wait for a member", replication.withMember(tend));
        teardown.add("cluster", () => runner?.close());
        // etcd outlives the unit, and gets its own signal only when the network may have gone.
        teardown.add("leader's role", async () => {
          const { member } = replication;
          if (member && (await isShuttingDown())) await member.handOver();
        });
      },
      status: () => [
        ...(replication.member ? rowsOf(replication.member, cluster.memberProblems()) : []),
        ...problemRows("server count", cluster.problems()),
      ],
      metrics: () => (replication.member ? metricsOf(replication.member, cluster) : []),
    };
  },
});

/** systemd sets INVOCATION_ID for the processes of its units. */
function isShuttingDown(): Promise<boolean> {
  if (process.env["INVOCATION_ID"] === undefined) return Promise.resolve(false);
  return new Promise((resolve) => {
    execFile("systemctl", ["is-system-running"], { timeout: 1000 }, (_, stdout) =>
      resolve(stdout.trim() === "stopping"),
    );
  });
}

function rowsOf(member: EtcdMember, problems: readonly Problem[]): ComponentStatus[] {
  const view = member.lastView;
  if (problems.length > 0 || !view) return problemRows("etcd", problems);
  const silent = view.members
    .filter(({ name, state }) => name !== "" && state !== "answering")
    .map(({ name }) => name);
  if (!view.hasQuorum || silent.length > 0)
    return [{ name: "etcd", state: "starting", summary: `waiting for ${silent.join(", ") || "an answer"}` }];
  const learners = view.members.filter(({ isLearner }) => isLearner).length;
  const details = { voters: view.members.length - learners, learners, lossesSurvived: view.lossesSurvived };
  const roles = [count(details.voters, "voter"), ...(learners > 0 ? [count(learners, "learner")] : [])];
  const survives =
    view.lossesSurvived > 0
      ? `survives the loss of ${count(view.lossesSurvived, "server")}`
      : "three servers would survive the loss of one";
  const summary = [roles.join(" and "), survives, view.advice, member.access.advice]
    .filter(Boolean)
    .join("; ");
  return [{ name: "etcd", state: "ok", summary, details }];
}

function metricsOf(member: EtcdMember, cluster: ServerCluster): Metric[] {
  const { hasQuorum = false, lossesSurvived = 0, servers = [] } = cluster.recent() ?? {};
  const members = servers.flatMap(({ role, etcd }) => (etcd ? { role, ...etcd } : []));
  const voters = members.filter(({ role }) => role === "voter").length;
  const down = members.filter(({ state }) => state !== "answering").length;
  const bytes = Math.max(0, ...members.map(({ databaseBytes = 0 }) => databaseBytes));
  return [
    gauge(
      "heddle.etcd.quorum",
      "1 if the etcd that the servers run has a quorum, as this server sees it",
      Number(hasQuorum),
    ),
    gauge(
      "heddle.etcd.losses-survived",
      "Further servers that may fail while writes still work",
      lossesSurvived,
    ),
    gauge("heddle.etcd.voters", "Members of etcd that count towards its quorum", voters),
    gauge(
      "heddle.etcd.learners",
      "Members of etcd that have a copy of the store, but no vote",
      members.length - voters,
    ),
    gauge("heddle.etcd.members-down", "Members of etcd that do not answer, or have no leader", down),
    gauge("heddle.etcd.database.bytes", "Size of the largest database of a member of etcd", bytes),
    gauge("heddle.etcd.problems", "Problems in the status row `etcd`", member.problems().length),
  ];
}
