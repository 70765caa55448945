/** Examines the nodes: those that are down or have not reported, and the rows that the others report. Pure. */
import type { FabricProblem, FabricStatus } from "../../api/index.ts";
import { nodesNamed, type Problem } from "../../base/problems/index.ts";
import { count } from "../../base/text/index.ts";
import {
  fabricProblem,
  fabricStatusLimits,
  type NodeStatus,
  rowProblem,
} from "../../daemon/process/index.ts";
import { olderStoreProblem, type RunningRecovery } from "../../ipam/index.ts";
import type { Causes } from "./causes.ts";
import { earliest, type Findings } from "./findings.ts";

export interface NodeFacts {
  readonly name: string;
  readonly address: string;
  readonly underlay: readonly string[];
  readonly version: string;
  readonly isLive: boolean;
  readonly isInMaintenance: boolean;
  /** It is live, but its first report is overdue (node-absences.ts). */
  readonly isOverdue: boolean;
  readonly isRevoked?: boolean;
  readonly isEphemeral?: boolean;
  /** The time at which it stopped serving. */
  readonly sinceMs?: number;
  /** Undefined unless its current session has sent one. */
  readonly status: NodeStatus | undefined;
}

/** @param isCurrent false while the store is lost */
export function examineNodes(
  nodes: readonly NodeFacts[],
  isCurrent: boolean,
  causes: Causes,
): Findings<"nodes"> {
  const down = nodes.filter((node) => stateOf(node, isCurrent) === "down");
  const overdue = nodes.filter(({ isOverdue, isInMaintenance }) => isOverdue && !isInMaintenance);
  const unreported = nodes.filter(({ isLive, status }) => isLive && !status);
  return {
    nodes: nodes.map((node) => {
      const { name, address, version, status } = node;
      const state = stateOf(node, isCurrent);
      return {
        name,
        address,
        version,
        state,
        ...(state !== "unobserved" && earliest(status?.rows ?? [node])),
      };
    }),
    problems: [
      ...down
        .filter(({ name }) => !causes.explain("node-down", name))
        .map((node) => absence("node-down", node)),
      ...overdue.map((node) => absence("node-silent", node)),
      ...rowProblems(nodes, causes),
    ],
    unobserved: unobserved(unreported),
  };
}

/** The servers admit no node during a recovery of the address plan, so they cannot tell a running node from a lost one. */
export function examineWaitingNodes(
  nodes: readonly NodeFacts[],
  recovery: RunningRecovery,
): Findings<"nodes"> {
  const reason = "they cannot join before the recovery is finished";
  const problem: Problem = olderStoreProblem(recovery) ?? {
    code: "recovery-running",
    facts: { kind: "fabric" },
  };
  return {
    nodes: nodes.map(({ name, address, version }) => ({ name, address, version, state: "unobserved" })),
    problems: [fabricProblem({ ...problem, kind: "store", subject: "recovery" })],
    unobserved: nodes.length > 0 ? [{ subject: count(nodes.length, "node"), reason }] : [],
  };
}

function stateOf(node: NodeFacts, isCurrent: boolean): FabricStatus["nodes"][number]["state"] {
  const { isLive, isOverdue, isInMaintenance, status } = node;
  if (isInMaintenance) return "maintenance";
  if (!isLive) return node.isEphemeral ? "away" : "down";
  if (isOverdue) return "degraded";
  if (!status || !isCurrent) return "unobserved";
  return status.rows.length > 0 || status.paths?.failing.length ? "degraded" : "ok";
}

function absence(code: "node-down" | "node-silent", node: NodeFacts): FabricProblem {
  const { name } = node;
  return fabricProblem({ code, facts: node, kind: "node", subject: name, node: name, ...earliest([node]) });
}

/** A row that reads the same on several nodes is one problem. */
function rowProblems(nodes: readonly NodeFacts[], causes: Causes): FabricProblem[] {
  const all = nodes.flatMap(({ name: node, status }) =>
    status
      ? status.rows
          .filter(
            ({ name, code, subject = node }) =>
              !hasOwnProblems(name, status) && !causes.explain(code, subject),
          )
          .map((row) => ({ ...row, node }))
      : [],
  );
  return [...Map.groupBy(all, ({ name, summary }) => `${name} ${summary}`).values()].flatMap((rows) => {
    const where = nodesNamed(rows.map(({ node }) => node));
    return rows.slice(0, 1).map((row) => rowProblem({ ...row, ...earliest(rows) }, where, row.node));
  });
}

/** Returns true if another aspect names the causes of this row one by one. */
function hasOwnProblems(row: string, { paths, bgp, shortages }: NodeStatus): boolean {
  const causes =
    row === "paths" ? paths?.failing : row === "bgp" ? bgp?.failing : row === "ipam" ? shortages : [];
  return causes !== undefined && causes.length > 0;
}

function unobserved(all: readonly NodeFacts[]): FabricStatus["unobserved"] {
  const names = all.map(({ name }) => name);
  if (names.length === 0) return [];
  const subject = `components, paths and used addresses of ${count(names.length, "node")}`;
  return [{ subject, reason: "no report yet", nodes: names.slice(0, fabricStatusLimits.listedMax) }];
}
