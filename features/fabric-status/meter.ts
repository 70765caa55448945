/** The status of the fabric as metrics. No label names a node, so their number does not grow with the fabric. */
import { type FabricStatus, gauge, type Metric, problemKinds } from "../../api/index.ts";

export function fabricMetrics(status: FabricStatus): readonly Metric[] {
  const { problemCounts, servers, store, nodes, paths, bgp, links, checks, unobserved } = status;
  const goodAtMs = status.backups?.flatMap((backup) => backup.goodAtMs ?? []) ?? [];
  return [
    gauge(
      "heddle.fabric.problems",
      "Problems that `heddle status --fabric` shows",
      problemKinds.map((kind) => ({ value: problemCounts[kind] ?? 0, labels: { kind } })),
    ),
    gauge(
      "heddle.fabric.servers",
      "Expected servers that are present, missing or unobserved",
      byState(servers, ["present", "missing", "unobserved"]),
    ),
    gauge(
      "heddle.fabric.store.members",
      "Members of etcd or Consul that are answering, leaderless, silent or unobserved",
      byState(store.members, ["answering", "leaderless", "silent", "unobserved"]),
    ),
    gauge(
      "heddle.fabric.nodes",
      "Nodes that are ok, degraded, down, away (ephemeral and down), in maintenance or unobserved",
      byState(nodes, ["ok", "degraded", "down", "away", "maintenance", "unobserved"]),
    ),
    gauge(
      "heddle.fabric.paths",
      "Paths between nodes that are probed, unprobed or failing; the probed ones include those that fail",
      states({ probed: paths.probed, unprobed: paths.unprobed, failing: paths.failingCount }),
    ),
    gauge(
      "heddle.fabric.bgp.sessions",
      "BGP sessions of all nodes that are established or down",
      states({ established: bgp.established, down: bgp.sessions - bgp.established }),
    ),
    gauge(
      "heddle.fabric.links",
      "Links to other datacenters that are connected, stale, unreachable or refused",
      byState(links, ["connected", "stale", "unreachable", "refused"]),
    ),
    gauge(
      "heddle.fabric.checks.failing",
      "Failing checks, without those in maintenance or of nodes that are down",
      checks.failingCount,
    ),
    gauge(
      "heddle.fabric.backup.age.seconds",
      "Age of the last complete backup that was written to a disk; without a value before the first one",
      goodAtMs.length > 0 ? Math.max(0, status.observedAtMs - Math.max(...goodAtMs)) / 1000 : [],
    ),
    gauge("heddle.fabric.unobserved", "Kinds of facts that the status could not observe", unobserved.length),
  ];
}

function byState<State extends string>(items: readonly { readonly state: State }[], all: readonly State[]) {
  return states(
    Object.fromEntries(all.map((state) => [state, items.filter((item) => item.state === state).length])),
  );
}

function states(counts: Readonly<Record<string, number>>) {
  return Object.entries(counts).map(([state, value]) => ({ value, labels: { state } }));
}
