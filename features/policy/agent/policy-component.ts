/** Words the row `policies` of the status. Pure. */

import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import { faultOfMessage } from "../../../base/errors/index.ts";
import { describeProblem, nodesNamed, type Problem, wordsOf } from "../../../base/problems/index.ts";
import { count, formatDuration } from "../../../base/text/index.ts";
import type { KernelFailure } from "../../../overlay/index.ts";
import { parseScope } from "../../../policy/index.ts";
import type { FabricPolicies } from "./fabric-policies.ts";
import { policyChangeLimits } from "./limits.ts";

/** Time that a pod may be closed because it is not known, before the status reports it as a fault. */
export const podUnknownGraceMs = 5000;

export interface PolicyFacts {
  readonly policies: FabricPolicies;
  /** Numbers of restricted endpoints. */
  readonly ingress: number;
  readonly egress: number;
  /** Number of endpoints for which policies in audit mode record refusals. */
  readonly audited: number;
  /** Number of containers whose labels are not known. */
  readonly unknown: number;
  /** Why the packet filter is not up to date. */
  readonly problem: KernelFailure | undefined;
  readonly members?: MemberFacts;
  /** Absent on a node that belongs to no cluster. */
  readonly cluster?: ClusterFacts;
}

/** Nodes that have not reported which of their containers a selector of this node's rules matches. */
export interface LackingNodes {
  readonly awaited: readonly string[];
  /** Those awaited nodes without which a rule has come into force. */
  readonly overdue: readonly string[];
  /** Their agents have been stopped for so long that no rule waits for them. */
  readonly stopped: readonly string[];
}

export interface MemberFacts extends LackingNodes {
  /** Changed policies or labels are not in force yet. */
  readonly isWaiting: boolean;
}

export interface ClusterFacts {
  readonly name: string;
  /** Time for which the cluster's policies have been missing; undefined once a server has copied them. */
  readonly uncopiedMs: number | undefined;
  readonly unknownPods: readonly { readonly name: string; readonly waitedMs: number }[];
  /** IPVS takes the packets of Services past the hook `forward`. */
  readonly hasIpvs: boolean;
}

/** Empty while there is nothing to enforce or to report. */
export function policyComponents(facts: PolicyFacts): readonly ComponentStatus[] {
  const { policies, ingress, egress, audited, unknown, problem, members, cluster } = facts;
  if (policies.all.length === 0 && !problem && !cluster && !members?.isWaiting) return [];
  const { problems: ofCluster = [], notes = [] } = cluster
    ? examineCluster(cluster, ingress + egress > 0)
    : {};
  const problems: Problem[] = problem ? [{ code: "policies-outdated", facts: faultOfMessage(problem) }] : [];
  problems.push(...unreadableProblems(policies, cluster?.name));
  if (members?.overdue.length) problems.push(lackingMembers(members.overdue));
  const waiting = count(unknown, "endpoint waits for its labels", "endpoints wait for their labels");
  return [
    statusRow("policies", [...problems, ...ofCluster], {
      lead: [
        `${count(policies.all.length, "policy restricts", "policies restrict")} ingress of ${count(ingress, "endpoint")} and egress of ${egress}`,
        ...(audited > 0 ? [`${count(audited, "endpoint is", "endpoints are")} only audited`] : []),
        ...(members ? memberNotes(members) : []),
        ...notes,
        ...(unknown > 0 ? [waiting] : []),
      ].join("; "),
      details: {
        policies: policies.all.length,
        ingress,
        egress,
        audited,
        unknown,
        damaged: policies.unreadable.length,
        problem,
        ...(members?.isWaiting && { isWaiting: true }),
        ...(cluster && { unknownPods: cluster.unknownPods.length }),
      },
    }),
  ];
}

/** Describes the wait for the members of selectors. */
export function awaitedMembers({ awaited }: LackingNodes): string {
  const from = awaited.length > 0 ? nodesNamed(awaited) : "other nodes";
  return `changed rules wait for the containers that they select on ${from}`;
}

function lackingMembers(nodes: readonly string[]): Problem {
  return { code: "policy-members-overdue", facts: { nodes } };
}

function memberNotes(members: MemberFacts): readonly string[] {
  const { isWaiting, stopped } = members;
  const limit = formatDuration(policyChangeLimits.policyChangeWaitMs);
  return [
    ...(isWaiting ? [`${awaitedMembers(members)}, for at most ${limit}`] : []),
    // The status of the fabric reports such a node, which may have no container at all.
    ...(stopped.length > 0 ? [wordsOf(lackingMembers(stopped)).summary] : []),
  ];
}

/** A mistake in a cluster's policy concerns only that cluster's nodes. */
function unreadableProblems(policies: FabricPolicies, cluster: string | undefined): readonly Problem[] {
  const unreadable = policies.unreadable.filter(
    ({ name, problem }) => problem === undefined || parseScope(name)?.cluster === cluster,
  );
  return [...Map.groupBy(unreadable, ({ problem }) => problem === undefined).values()].map((alike) => ({
    code: "policy-unreadable",
    facts: { names: alike.map(({ name }) => name), error: alike[0]?.problem },
  }));
}

/** Pods that have been closed only briefly are a note, which leaves the row `ok`. */
function examineCluster({ name, uncopiedMs, unknownPods, hasIpvs }: ClusterFacts, isRestricted: boolean) {
  const problems: Problem[] = [];
  const notes: string[] = [];
  const closed = (waitedMs: number, facts: Problem<"pods-closed">["facts"]) =>
    waitedMs >= podUnknownGraceMs
      ? problems.push({ code: "pods-closed", facts })
      : notes.push(describeProblem({ code: "pods-closed", facts }));
  const pods = unknownPods.map((pod) => pod.name);
  if (uncopiedMs !== undefined) closed(uncopiedMs, { kind: "uncopied", name });
  else if (pods.length > 0)
    closed(Math.max(...unknownPods.map(({ waitedMs }) => waitedMs)), { kind: "unknown", pods });
  if (uncopiedMs === undefined && hasIpvs && isRestricted)
    problems.push({ code: "pods-unprotected", facts: { kind: "ipvs" } });
  return { problems, notes };
}
