/**
 * Examines the paths between nodes and their BGP sessions. Pure.
 *
 * One fault has many witnesses, and becomes one problem: both directions, families and backends of a pair are merged, and
 * so are all pairs of a node that fails with many others. A path is a consequence, and no problem, if its other
 * node is down or has found that its own host disturbs the containers' packets.
 */
import type { FabricProblem, FabricStatus } from "../../api/index.ts";
import { compareText, count } from "../../base/text/index.ts";
import { fabricProblem, fabricStatusLimits, type NodeStatus } from "../../daemon/process/index.ts";
import type { Causes } from "./causes.ts";
import { earliest, type Findings } from "./findings.ts";
import type { NodeFacts } from "./nodes.ts";

type Witness = NonNullable<NodeStatus["paths"]>["failing"][number] & { readonly from: string };

/** From this number of failing peers on, a node is the common cause. */
const commonCausePeers = 2;

const notProbed = "each is new, or one of its nodes blocks probes; `heddle node ls` has the reasons";

/** Counts a suspended path as failing from the moment at which its other node is live again. */
export function withResumedPaths(nodes: readonly NodeFacts[]): readonly NodeFacts[] {
  if (!nodes.some(({ status }) => status?.paths?.suspended)) return nodes;
  const live = new Set(nodes.flatMap(({ isLive, name }) => (isLive ? name : [])));
  return nodes.map((node) => {
    if (!node.status?.paths?.suspended) return node;
    const { failing, failingCount, unprobed, toDownNodes = 0, probed, suspended } = node.status.paths;
    const resumed = suspended.filter((path) => live.has(path.node));
    const paths = {
      ...node.status.paths,
      failing: [...failing, ...resumed],
      failingCount: failingCount + resumed.length,
      probed: probed + resumed.length,
      unprobed: unprobed - resumed.length,
      toDownNodes: Math.max(0, toDownNodes - resumed.length),
    };
    return { ...node, status: { ...node.status, paths } };
  });
}

/** Removes the paths and BGP sessions to nodes that are down, and the rows that have no other cause. */
export function withoutConsequences(nodes: readonly NodeFacts[]): readonly NodeFacts[] {
  const down = new Set(nodes.flatMap(({ isLive, name, underlay }) => (isLive ? [] : [name, ...underlay])));
  const disturbing = new Set(
    nodes.filter(({ status }) => status?.paths?.isHostAtFault).map(({ name }) => name),
  );
  if (down.size === 0 && disturbing.size === 0) return nodes;
  return nodes.map((node) => {
    if (!node.status) return node;
    const { rows, paths, bgp } = node.status;
    const failingPaths =
      paths?.failing.filter((path) => !down.has(path.node) && !disturbing.has(path.node)) ?? [];
    const failingSessions = bgp?.failing.filter(({ address }) => !down.has(address)) ?? [];
    const removedPaths = (paths?.failing.length ?? 0) - failingPaths.length;
    const explained = [
      removedPaths > 0 && failingPaths.length === 0 && "paths",
      Boolean(bgp?.failing.length) && failingSessions.length === 0 && "bgp",
    ];
    const status = {
      ...node.status,
      rows: rows.filter(({ name }) => !explained.includes(name)),
      ...(paths && {
        paths: {
          ...paths,
          failing: failingPaths,
          failingCount: paths.failingCount - removedPaths,
          // No fact is missing about a path that leads nowhere.
          unprobed: paths.unprobed - (down.size > 0 ? (paths.toDownNodes ?? 0) : 0),
        },
      }),
      ...(bgp && { bgp: { ...bgp, failing: failingSessions } }),
    };
    return { ...node, status };
  });
}

export function examinePaths(nodes: readonly NodeFacts[], causes: Causes): Findings<"paths"> {
  const failing = nodes.flatMap(({ name: from, status }) =>
    (status?.paths?.failing ?? []).map((path) => ({ ...path, from })),
  );
  const total = (field: "probed" | "unprobed" | "failingCount") =>
    nodes.reduce((sum, { status }) => sum + (status?.paths?.[field] ?? 0), 0);
  const unexplained = failing.filter(
    (path) =>
      ![path.from, path.node].some((end) => causes.explain(codeOf(path), end)) &&
      !causes.cuts.separate(path.from, path.node),
  );
  const byCause = Map.groupBy(unexplained, codeOf);
  return {
    paths: {
      probed: total("probed"),
      unprobed: total("unprobed"),
      failingCount: total("failingCount"),
      failing: failing
        .slice(0, fabricStatusLimits.listedMax)
        .map(({ node: to, summary: _, fix: __, isCauseLocal: ___, ...path }) => ({ ...path, to })),
    },
    problems: [...byCause.values()].flatMap(mergedProblems),
    unobserved:
      total("unprobed") > 0 ? [{ subject: count(total("unprobed"), "path"), reason: notProbed }] : [],
  };
}

/** True if one of the two machines has found its path to the other silent. */
export function isSilentBetween({ failing }: FabricStatus["paths"], one: string, other: string): boolean {
  const ends = [one, other].map((name) => name.toLowerCase());
  return failing.some(
    ({ from, to, cause }) =>
      cause === "silent" && [from, to].every((end) => ends.includes(end.toLowerCase())),
  );
}

function codeOf({ cause }: Witness) {
  return cause === "silent" ? "path-silent" : "path-mtu";
}

/** Gives each witness to the end that has more failing peers. */
function mergedProblems(witnesses: readonly Witness[]): FabricProblem[] {
  const peers = new Map<string, Set<string>>();
  for (const { from, node } of witnesses) {
    peers.set(from, (peers.get(from) ?? new Set<string>()).add(node));
    peers.set(node, (peers.get(node) ?? new Set<string>()).add(from));
  }
  const weight = (node: string) => peers.get(node)?.size ?? 0;
  const groups = Map.groupBy(witnesses, ({ from, node }) => {
    const [a = "", b = ""] = [from, node].sort((x, y) => weight(y) - weight(x) || compareText(x, y));
    return weight(a) >= commonCausePeers ? a : `${a} ${b}`;
  });
  return [...groups]
    .sort(([, a], [, b]) => b.length - a.length)
    .map(([key, group]) => problemOf(key.split(" ")[0] ?? "", group as [Witness]));
}

function problemOf(node: string, witnesses: readonly [Witness, ...Witness[]]): FabricProblem {
  const first = witnesses.find(({ isCauseLocal }) => isCauseLocal) ?? witnesses[0];
  const others = [...new Set(witnesses.map(({ from, node: to }) => (from === node ? to : from)))].sort();
  return fabricProblem({
    code: codeOf(first),
    facts: { kind: "fabric", node, others, first },
    kind: first.cause === "silent" ? "path" : "mtu",
    subject: others.length === 1 ? `${node} and ${others[0]}` : node,
    node: first.isCauseLocal ? first.from : node,
    ...earliest(witnesses),
  });
}

export function examineBgp(nodes: readonly NodeFacts[]): Findings<"bgp"> {
  const failing = nodes.flatMap(({ name: node, status }) => {
    const since = earliest(status?.rows.filter(({ name }) => name === "bgp") ?? []);
    return (status?.bgp?.failing ?? []).map((session) => ({ node, ...session, ...since }));
  });
  const total = (field: "sessions" | "established") =>
    nodes.reduce((sum, { status }) => sum + (status?.bgp?.[field] ?? 0), 0);
  const byPeer = Map.groupBy(failing, ({ peer, address }) => `${peer} (${address})`);
  const widestFirst = [...byPeer].sort(([, a], [, b]) => b.length - a.length);
  const problems = widestFirst.flatMap(([, sessions]) =>
    sessions.slice(0, 1).map((first) =>
      fabricProblem({
        code: "bgp-session-down",
        facts: { kind: "fabric", first, nodes: sessions.map(({ node }) => node) },
        kind: "bgp",
        subject: first.peer,
        node: first.node,
        ...earliest(sessions),
      }),
    ),
  );
  return {
    bgp: {
      sessions: total("sessions"),
      established: total("established"),
      failing: failing.slice(0, fabricStatusLimits.listedMax).map(({ fix: _, ...session }) => session),
    },
    problems,
  };
}
