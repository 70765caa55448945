/**
 * The problems that a tenant has on nodes: all those of its own machines, the faults of the operator's nodes that run its
 * containers or services, and those that these nodes have found with its entries. Pure.
 *
 * Always holds: the machine of another tenant is neither read nor named.
 */
import type * as z from "zod";
import { type Advice, type ProblemCode, traitsOf } from "../../../base/problems/index.ts";
import { compareText } from "../../../base/text/index.ts";
import { clockRow, nodeClockShape } from "../../../daemon/process/index.ts";
import { examineCertificates } from "../../fabric-status/certificates.ts";
import { nodesNamed } from "../../fabric-status/findings.ts";
import { type NodeSources, readNodeFacts } from "../../fabric-status/node-facts.ts";
import type { NodeFacts } from "../../fabric-status/nodes.ts";
import { withResumedPaths } from "../../fabric-status/paths.ts";
import { entriesShare, problemsShare } from "../shapes.ts";
import { aboutEntries, type Finding, forTeam, readsAllServices, readsNode } from "./findings.ts";
import { askOperator, sightOf } from "./problem-table.ts";

export interface ReportingNode extends NodeFacts {
  /** Undefined for a node of the operator. */
  readonly tenant: string | undefined;
  /** Returns a share of the report of its current session. */
  share<T>(name: string, shape: z.ZodType<T>): T | undefined;
}

interface OnNode extends Advice {
  readonly node: string;
}

export function readNodes(sources: NodeSources): readonly ReportingNode[] {
  const nodes = readNodeFacts(sources).map(
    (node): ReportingNode => ({
      ...node,
      share(key, shape) {
        const found = sources.reports.share(node.name, key, shape);
        return found?.isCurrent ? found.value : undefined;
      },
    }),
  );
  return withResumedPaths(nodes)
    .map(({ status }, at) => ({ ...(nodes[at] as ReportingNode), status }))
    .toSorted((a, b) => compareText(a.name, b.name));
}

/**
 * @param nodes those of the operator and of this tenant
 * @param used the names, in lower case, of the nodes with its containers or services
 */
export function nodeProblems(
  tenant: string,
  nodes: readonly ReportingNode[],
  used: ReadonlySet<string>,
  nowMs: number,
): Finding[][] {
  const concerned = nodes.filter((node) => node.tenant === tenant || used.has(node.name.toLowerCase()));
  const machines = concerned.filter((node) => node.tenant === tenant);
  const shared = concerned.filter((node) => node.tenant === undefined);
  const withServices = (finding: Finding) => ({
    ...finding,
    needs: [...(finding.needs ?? []), readsAllServices(tenant)],
  });
  return [
    merged(shared.flatMap(faultsOf)),
    lostPaths(concerned),
    merged(machines.flatMap((machine) => ofMachine(machine, nowMs))).map(withServices),
    merged(nodes.flatMap((node) => reportedBy(node, tenant))).map(withServices),
  ];
}

/** Several nodes with the same words are one problem. */
function merged(all: readonly OnNode[]): Finding[] {
  return [...Map.groupBy(all, ({ summary }) => summary)].map(([summary, alike]) => {
    const names = [...new Set(alike.map(({ node }) => node))];
    return {
      summary: `${nodesNamed(names)}: ${summary}`,
      fix: alike[0]?.fix ?? "",
      needs: names.map(readsNode),
    };
  });
}

/** Maintenance, and the end of an ephemeral machine, are expected. */
function absenceOf(node: NodeFacts): ("node-down" | "node-silent")[] {
  if (node.isInMaintenance) return [];
  if (!node.isLive) return node.isEphemeral ? [] : ["node-down"];
  return node.isOverdue ? ["node-silent"] : [];
}

/** Paths and pools have problems of their own. */
function rowsOf({ status }: NodeFacts) {
  const apart: readonly string[] = ["path-silent", "path-mtu", "pool-full"];
  return (status?.rows ?? []).filter(({ code }) => !apart.includes(code));
}

/** Only a cause that the tenant sees may take the place of its consequence. */
function isExplained(code: ProblemCode, node: ReportingNode): boolean {
  const causes = traitsOf(code).explainedBy ?? [];
  return rowsOf(node).some(
    (row) => causes.includes(row.code) && (node.tenant !== undefined || sightOf(row.code).kind === "node"),
  );
}

function faultsOf(node: ReportingNode): OnNode[] {
  return [...absenceOf(node), ...rowsOf(node).map(({ code }) => code)].flatMap((code) => {
    const sight = sightOf(code);
    if (sight.kind !== "node" || isExplained(code, node)) return [];
    return { node: node.name, summary: sight.summary, fix: askOperator };
  });
}

function lostPaths(nodes: readonly ReportingNode[]): Finding[] {
  const live = new Map(nodes.flatMap((node) => (node.isLive ? [[node.name, node] as const] : [])));
  const found = new Map<string, Finding>();
  for (const from of live.values())
    for (const path of from.status?.paths?.failing ?? []) {
      const to = live.get(path.node);
      const code = path.cause === "size" ? "path-mtu" : "path-silent";
      const sight = sightOf(code);
      if (!to || sight.kind !== "node" || [from, to].some((end) => isExplained(code, end))) continue;
      const ends = [from.name, to.name].toSorted();
      const summary = `nodes ${ends.join(" and ")}: ${sight.summary}`;
      const fix = from.tenant === undefined ? found.get(summary)?.fix : onMachine(path.fix);
      found.set(summary, { summary, fix: fix ?? askOperator, needs: ends.map(readsNode) });
    }
  return [...found.values()];
}

function onMachine(fix: string): string {
  return `${fix}; ask the operator if root on the machine cannot do that`;
}

/** The team is root on its machine, and can read the same words there. */
function ofMachine(machine: ReportingNode, nowMs: number): OnNode[] {
  const { name: node, status } = machine;
  const absent = absenceOf(machine).flatMap((code) => {
    const sight = sightOf(code);
    const fix =
      "start the machine or its agent, or run `heddle status` there; if it is gone, tell the operator";
    return sight.kind === "node" ? { summary: sight.summary, fix } : [];
  });
  const rows = rowsOf(machine)
    .filter(({ code }) => !isExplained(code, machine))
    .map(({ name, summary, fix }) => ({ summary: `${name}: ${summary}`, fix: onMachine(fix) }));
  return [...absent, ...rows, ...timeProblems(machine, status?.certificateUntilMs, nowMs)].map((advice) => ({
    ...advice,
    node,
  }));
}

/** A machine renews its certificate by its own clock. */
function timeProblems(machine: ReportingNode, expiresAtMs: number | undefined, nowMs: number): Advice[] {
  if (machine.share(clockRow, nodeClockShape)?.difference)
    return [
      {
        summary: "its clock differs from that of its server",
        fix: "synchronise the machine's clock; if it is right, tell the operator",
      },
    ];
  if (expiresAtMs === undefined) return [];
  const { problems } = examineCertificates([{ kind: "node", subject: machine.name, expiresAtMs }], nowMs);
  return problems.map(({ summary, fix }) => ({ summary, fix }));
}

function reportedBy(node: ReportingNode, tenant: string): OnNode[] {
  const own = <T>(share: Record<string, T[]> = {}) => (Object.hasOwn(share, tenant) && share[tenant]) || [];
  const texts = own(node.share("tenant-problems", problemsShare));
  const entries = own(node.share("tenant-entries", entriesShare));
  // The rows of a tenant's machine have these already.
  const isNew = ({ code }: { readonly code?: string }) => node.tenant === undefined || code === undefined;
  return [
    ...texts.filter(isNew).flatMap(({ code, ...advice }) => (code ? forTeam({ code, ...advice }) : advice)),
    ...entries.filter(isNew).flatMap(({ code, names }) => aboutEntries(code, names)),
  ].map((advice) => ({ ...advice, node: node.name }));
}
