/** The row `paths` of `heddle status`, and its metrics. Pure. */
import { type ComponentStatus, counter, gauge, type Metric, statusRow } from "../../api/index.ts";
import { count, formatNumber, someOf } from "../../base/text/index.ts";
import { nodePathsMax } from "../../daemon/agent/index.ts";
import { nodeIsDown } from "./absent-nodes.ts";
import { type FailingPath, failingPath, type PathObservation, pathProblem } from "./monitor/index.ts";

/** Maximum number of failing paths in the status; all are counted. */
export const failingPathsMax = 100;

export type PathsDetails = {
  /** Paths that work or fail. */
  readonly probed: number;
  readonly unprobed: number;
  /** Those of the unprobed paths whose other node is down. */
  readonly toDownNodes?: number;
  readonly failingCount: number;
  readonly failing: readonly FailingPath[];
  /** Paths that were failing when their other node went down, and have not answered since. */
  readonly suspended?: readonly FailingPath[];
  /** The row `host` explains why paths are silent. */
  readonly isHostAtFault?: true;
  /** The worst path to each node, failing ones first; at most `nodePathsMax`. */
  readonly nodes: readonly ProbedNode[];
};

export interface ProbedNode extends Pick<FailingPath, "node" | "backend"> {
  readonly state: PathObservation["state"];
  readonly reason: string;
}

export interface Circumstances {
  /** The row `host` explains why paths are silent. */
  readonly isHostAtFault?: boolean | undefined;
  /** No server can tell whether a silent node is down. */
  readonly lacksServer?: boolean;
}

export function pathsComponent(
  observations: readonly PathObservation[],
  isRelayed: (node: string) => boolean,
  { isHostAtFault, lacksServer }: Circumstances,
): ComponentStatus {
  const { working, failing, unprobed } = byState(observations);
  const oldestFirst = failing.toSorted((a, b) => a.fault.sinceMs - b.fault.sinceMs);
  const listed = oldestFirst.slice(0, failingPathsMax).map(failingPath);
  const suppressed = unprobed.filter(({ reason }) => reason !== undefined);
  const toDown = suppressed.filter(({ reason }) => reason === nodeIsDown);
  const suspended = toDown
    .flatMap(({ path, suspended: fault }) => (fault ? { path, fault } : []))
    .slice(0, failingPathsMax)
    .map((each) => failingPath({ ...each, state: "failing", hasRoute: true }));
  const details: PathsDetails = {
    probed: working.length + failing.length,
    unprobed: unprobed.length,
    ...(toDown.length > 0 && { toDownNodes: toDown.length }),
    failingCount: failing.length,
    failing: listed,
    ...(suspended.length > 0 && { suspended }),
    ...(isHostAtFault && { isHostAtFault }),
    nodes: worstPerNode([...failing, ...suppressed, ...working, ...unprobed]),
  };
  const [first] = oldestFirst;
  if (!first)
    return statusRow("paths", [], {
      ok: [...workingText(working, isRelayed), ...unprobedText(unprobed)].join("; "),
      details,
    });
  const row = statusRow("paths", [pathProblem(first, lacksServer)], { details });
  const others = nodesOf(failing).filter((node) => node !== first.path.remote.name);
  return others.length > 0 ? { ...row, summary: `${row.summary}; paths to ${someOf(others)} fail too` } : row;
}

export function pathsMetrics(observations: readonly PathObservation[], probes: number): readonly Metric[] {
  const { working, failing, unprobed } = byState(observations);
  const byCause = (["silent", "size"] as const).map((cause) => ({
    value: failing.filter(({ fault }) => fault.cause === cause).length,
    labels: { cause },
  }));
  return [
    gauge("heddle.paths.working", "Paths to other nodes that carry packets of full size", working.length),
    gauge("heddle.paths.failing", "Paths to other nodes that are silent or drop large packets", byCause),
    gauge("heddle.paths.unprobed", "Paths to other nodes whose state is unknown", unprobed.length),
    counter("heddle.paths.probes.total", "Probes sent to other nodes", probes),
  ];
}

function byState(observations: readonly PathObservation[]) {
  return {
    working: observations.filter((each) => each.state === "working"),
    failing: observations.filter((each) => each.state === "failing"),
    unprobed: observations.filter((each) => each.state === "unprobed"),
  };
}

function workingText(working: readonly PathObservation[], isRelayed: (node: string) => boolean): string[] {
  if (working.length === 0) return [];
  const byKind = Map.groupBy(working, ({ path: { backend, remote } }) =>
    backend === "wireguard" && isRelayed(remote.name) ? "relay" : backend,
  );
  const kinds = [...byKind].map(([kind, { length }]) => `${formatNumber(length)} ${kind}`).join(", ");
  return [`${count(working.length, "working path")} to ${count(nodesOf(working).length, "node")}: ${kinds}`];
}

function unprobedText(unprobed: readonly (PathObservation & { state: "unprobed" })[]): string[] {
  return [...Map.groupBy(unprobed, ({ reason }) => reason)].map(([reason, paths]) =>
    reason === undefined
      ? `${count(paths.length, "path")} not probed yet`
      : `not observed: ${someOf(nodesOf(paths))} (${reason})`,
  );
}

function worstPerNode(worstFirst: readonly PathObservation[]): ProbedNode[] {
  const nodes = new Map<string, ProbedNode>();
  for (const each of worstFirst) {
    const { remote, backend } = each.path;
    if (nodes.size < nodePathsMax && !nodes.has(remote.name))
      nodes.set(remote.name, { node: remote.name, backend, state: each.state, reason: reasonOf(each) });
  }
  return [...nodes.values()];
}

function reasonOf(observation: PathObservation): string {
  if (observation.state === "failing") return failingPath(observation).summary;
  if (observation.state === "working") return "it answers this node's probes of full size";
  return observation.reason === undefined ? "not probed yet" : `not observed: ${observation.reason}`;
}

function nodesOf(observations: readonly PathObservation[]): string[] {
  return [...new Set(observations.map(({ path }) => path.remote.name))];
}
