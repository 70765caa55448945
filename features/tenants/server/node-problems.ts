/**
 * The problems that a tenant has on nodes: all those of its own machines, the faults of the operator's nodes that run its
 * containers or services, and those that these nodes have found with its entries.
 *
 * Always holds: the machine of another tenant is neither read nor named.
 */
import type * as z from "zod";
import {
  type Advice,
  askOperator,
  type Mention,
  nodesNamed,
  type OwnedProblem,
  type ProblemCode,
  traitsOf,
} from "../../../base/problems/index.ts";
import { type TenantScope, wordsForOwner } from "../../../base/tenancy/index.ts";
import { compareText } from "../../../base/text/index.ts";
import { poolCounts } from "../../../daemon/process/address-messages.ts";
import { clockRow, nodeClockShape } from "../../../daemon/process/index.ts";
import { type BlockClaim, ipamKeys } from "../../../ipam/index.ts";
import { isInternal } from "../../../registry/index.ts";
import { parseRecord, readAll } from "../../../store/index.ts";
import { examineCertificates } from "../../fabric-status/certificates.ts";
import { type NodeSources, readNodeFacts } from "../../fabric-status/node-facts.ts";
import type { NodeFacts } from "../../fabric-status/nodes.ts";
import { withResumedPaths } from "../../fabric-status/paths.ts";
import { entriesShare, problemsShare } from "../shapes.ts";
import type { TenantSources } from "./sources.ts";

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
 * Returns each tenant's nodes in lower case: those with its services, and those whose last report has its addresses. A server
 * keeps reports only in memory, so the blocks in the store stand in for that of a node that went down before the server's start.
 */
export async function usedNodes({
  registry,
  reports,
  store,
}: TenantSources): Promise<ReadonlyMap<string, ReadonlySet<string>>> {
  const { tenancy } = registry;
  const poolsOf = (node: string) => reports.share(node, "addresses", poolCounts)?.value;
  const isUnknown = (node: string) => !registry.isLive(node) && !poolsOf(node);
  // The end of an ephemeral node is no problem, and is too common for a read of all blocks.
  const needsBlocks = registry
    .nodes()
    .some(({ name, fabric }) => fabric && !fabric.isEphemeral && isUnknown(name));
  const { items } = await readAll(store, needsBlocks ? [ipamKeys.blocks] : []);
  const blocks = Map.groupBy(items.map(parseRecord<BlockClaim>), ({ node }) => node);
  const used = new Map<string, Set<string>>();
  for (const { name: node, fabric } of registry.nodes()) {
    const pools = Object.entries(poolsOf(node) ?? {});
    const held = (isUnknown(node) && blocks.get(node)) || [];
    const tenants = [
      ...registry.servicesOfNode(node).map((service) => !isInternal(service) && tenancy.ofName(service.name)),
      ...pools.map(([pool, [inUse]]) => inUse > 0 && tenancy.ofAddress(pool.split("/")[0])),
      ...held.map(({ network }) => tenancy.ofNetwork(network)),
    ];
    // The machine of a tenant could report the pools of another one.
    for (const tenant of tenants)
      if (tenant && (fabric?.tenant ?? tenant) === tenant)
        used.set(tenant, (used.get(tenant) ?? new Set()).add(node.toLowerCase()));
  }
  return used;
}

/** @param nodes those of the operator and of this tenant */
export function nodeProblems(
  { name: tenant, usesNode }: TenantScope,
  nodes: readonly ReportingNode[],
  nowMs: number,
): OwnedProblem[][] {
  const concerned = nodes.filter(({ name }) => usesNode(name));
  const reported = nodes.flatMap((node) =>
    reportedBy(node, tenant)
      // The rows of a tenant's machine have these already.
      .filter(({ code }) => node.tenant === undefined || code === undefined)
      .flatMap((problem) => wordsForOwner(problem) ?? [])
      .map((words) => ({ ...words, node: node.name })),
  );
  // A node's own words may name any service.
  return [
    merged(concerned.flatMap((node) => (node.tenant === undefined ? faultsOf(node) : []))),
    lostPaths(concerned),
    merged(
      concerned.flatMap((node) => (node.tenant === tenant ? ofMachine(node, nowMs) : [])),
      "services",
    ),
    merged(reported, "services"),
  ];
}

/** Several nodes with the same words are one problem. */
function merged(all: readonly OnNode[], ...further: readonly Mention[]): OwnedProblem[] {
  return [...Map.groupBy(all, ({ summary }) => summary)].map(([summary, alike]) => {
    const names = [...new Set(alike.map(({ node }) => node))];
    const mentions = [...names.map((node) => ({ node })), ...further];
    return { summary: `${nodesNamed(names)}: ${summary}`, fix: alike[0]?.fix ?? "", mentions };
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
    (row) => causes.includes(row.code) && (node.tenant !== undefined || traitsOf(row.code).effect),
  );
}

function faultsOf(node: ReportingNode): OnNode[] {
  return [...absenceOf(node), ...rowsOf(node).map(({ code }) => code)].flatMap((code) => {
    const summary = traitsOf(code).effect;
    return summary && !isExplained(code, node) ? { node: node.name, summary, fix: askOperator } : [];
  });
}

function lostPaths(nodes: readonly ReportingNode[]): OwnedProblem[] {
  const live = new Map(nodes.flatMap((node) => (node.isLive ? [[node.name, node] as const] : [])));
  const found = new Map<string, OwnedProblem & Advice>();
  for (const from of live.values())
    for (const path of from.status?.paths?.failing ?? []) {
      const to = live.get(path.node);
      const code = path.cause === "size" ? "path-mtu" : "path-silent";
      if (!to || [from, to].some((end) => isExplained(code, end))) continue;
      const ends = [from.name, to.name].toSorted();
      const summary = `nodes ${ends.join(" and ")}: ${traitsOf(code).effect}`;
      const fix = from.tenant === undefined ? found.get(summary)?.fix : onMachine(path.fix);
      found.set(summary, { summary, fix: fix ?? askOperator, mentions: ends.map((node) => ({ node })) });
    }
  return [...found.values()];
}

function onMachine(fix: string): string {
  return `${fix}; ask the operator if root on the machine cannot do that`;
}

/** The team is root on its machine, and can read the same words there. */
function ofMachine(machine: ReportingNode, nowMs: number): OnNode[] {
  const { name: node, status } = machine;
  const absent = absenceOf(machine).map((code) => ({
    summary: `${traitsOf(code).effect}`,
    fix: "start the machine or its agent, or run `heddle status` there; if it is gone, tell the operator",
  }));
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

/** Returns the problems that the node has found with the tenant's entries. */
export function reportedBy(node: ReportingNode, tenant: string): OwnedProblem[] {
  const own = <T>(share: Record<string, T[]> = {}) => (Object.hasOwn(share, tenant) && share[tenant]) || [];
  return [
    ...own(node.share("tenant-problems", problemsShare)),
    ...own(node.share("tenant-entries", entriesShare)).map(({ code, names }) => ({ code, entry: names })),
  ];
}
