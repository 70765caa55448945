/** Words the row `policies` of the status. Pure. */

import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import { faultOfMessage, prefixed } from "../../../base/errors/index.ts";
import { type Advice, describeProblem, type Problem, problemOfFault } from "../../../base/problems/index.ts";
import { count, formatDuration, someOf } from "../../../base/text/index.ts";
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

/** A text is a note, which leaves the row `ok`. */
type Finding = Problem | string;

/** Empty while there is nothing to enforce or to report. */
export function policyComponents(facts: PolicyFacts): readonly ComponentStatus[] {
  const { policies, ingress, egress, audited, unknown, problem, members, cluster } = facts;
  if (policies.all.length === 0 && !problem && !cluster && !members?.isWaiting) return [];
  const findings = [
    ...(problem
      ? [
          problemOfFault(
            "policies-outdated",
            prefixed("the packet filter is not up to date: ", faultOfMessage(problem)),
          ),
        ]
      : []),
    ...unreadableFindings(policies, cluster?.name),
    ...(members ? memberFindings(members) : []),
    ...(cluster ? clusterFindings(cluster, ingress + egress > 0) : []),
  ];
  const waiting = count(unknown, "endpoint waits for its labels", "endpoints wait for their labels");
  return [
    statusRow(
      "policies",
      findings.filter((each) => typeof each !== "string"),
      {
        lead: [
          `${count(policies.all.length, "policy restricts", "policies restrict")} ingress of ${count(ingress, "endpoint")} and egress of ${egress}`,
          ...(audited > 0 ? [`${count(audited, "endpoint is", "endpoints are")} only audited`] : []),
          ...findings.filter((each) => typeof each === "string"),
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
      },
    ),
  ];
}

/** Describes the wait for the members of selectors. */
export function awaitedMembers({ awaited }: LackingNodes): string {
  const from = awaited.length > 0 ? nodesText(awaited) : "other nodes";
  return `changed rules wait for the containers that they select on ${from}`;
}

function nodesText(nodes: readonly string[]): string {
  return `${nodes.length === 1 ? "node" : "nodes"} ${someOf(nodes)}`;
}

function memberFindings(members: MemberFacts): readonly Finding[] {
  const { isWaiting, overdue, stopped } = members;
  const limit = formatDuration(policyChangeLimits.policyChangeWaitMs);
  const lacking = (nodes: readonly string[]) =>
    `new selectors match no container of ${nodesText(nodes)} until ${nodes.length === 1 ? "its agent reports" : "their agents report"} them`;
  const fix = "start the agent there, or see its status";
  const late: Problem = { code: "policy-members-overdue", summary: lacking(overdue), fix };
  return [
    ...(isWaiting ? [`${awaitedMembers(members)}, for at most ${limit}`] : []),
    ...(overdue.length > 0 ? [late] : []),
    // The status of the fabric reports such a node, which may have no container at all.
    ...(stopped.length > 0 ? [lacking(stopped)] : []),
  ];
}

/** A mistake in a cluster's policy concerns only that cluster's nodes. */
function unreadableFindings(policies: FabricPolicies, cluster: string | undefined): readonly Finding[] {
  const unreadable = policies.unreadable.filter(
    ({ name, problem }) => problem === undefined || parseScope(name)?.cluster === cluster,
  );
  return [...Map.groupBy(unreadable, ({ problem }) => problem === undefined).values()].map((alike) => {
    const problem = alike[0]?.problem;
    const subject = alike.length === 1 ? "policy" : "policies";
    const why = problem === undefined ? "" : ` (${problem})`;
    return {
      code: "policy-unreadable",
      summary: `unreadable ${subject} ${someOf(alike.map(({ name }) => name))} ${alike.length === 1 ? "allows" : "allow"} nothing${why}`,
      fix: problem === undefined ? "install the servers' release" : "correct it with kubectl",
    };
  });
}

function clusterFindings(
  { name, uncopiedMs, unknownPods, hasIpvs }: ClusterFacts,
  isRestricted: boolean,
): readonly Finding[] {
  const closed = (waitedMs: number, words: Advice): Finding =>
    waitedMs >= podUnknownGraceMs ? { code: "pods-closed", ...words } : describeProblem(words);
  if (uncopiedMs !== undefined)
    return [
      closed(uncopiedMs, {
        summary: `pods are closed until a server has copied the policies of cluster ${name}`,
        fix: `check that the servers run with --kubernetes ${name}`,
      }),
    ];
  const findings: Finding[] = [];
  if (unknownPods.length > 0)
    findings.push(
      closed(Math.max(...unknownPods.map(({ waitedMs }) => waitedMs)), {
        summary: `${count(unknownPods.length, "pod is", "pods are")} closed until the API server reports ${unknownPods.length === 1 ? "it" : "them"}: ${someOf(unknownPods.map((pod) => pod.name))}`,
        fix: "see the row kubernetes",
      }),
    );
  if (hasIpvs && isRestricted)
    findings.push({
      code: "pods-unprotected",
      summary: "connections to Services bypass policies, as kube-proxy uses IPVS",
      fix: "set its mode to nftables or iptables, and delete the link kube-ipvs0",
    });
  return findings;
}
