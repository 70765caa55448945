/**
 * The fabric's network policies. Each node decides for its own end, because nodes do not replicate labels: the egress
 * policies on the sender's node, the ingress policies on the receiver's.
 */

import { wordsOf } from "../../base/problems/index.ts";
import { shellWord } from "../../base/text/index.ts";
import type { Kernel } from "../../kernel/index.ts";
import { gateway4, hasSegment } from "../../overlay/index.ts";
import {
  decide,
  decideAudit,
  domainPattern,
  type NetworkPolicy,
  nodesLabel,
  type PolicyEnd,
  parseScope,
} from "../../policy/index.ts";
import { bridgeNetfilterOff, hasBridgeNetfilter } from "../policy/agent/bridge-netfilter.ts";
import { LocalDecisions } from "../policy/agent/local-decisions.ts";
import type { DecisionFacts } from "../policy/agent/node-policies.ts";
import type { AsyncPolicyJudge, PolicyDecision, PolicyJudge, PolicyParty } from "./policy.ts";

export interface LabelPolicies extends Omit<DecisionFacts, "problem"> {
  /** Why the packet filter is not up to date. */
  readonly problem?: string | undefined;
}

export function byLabels(read: () => LabelPolicies): PolicyJudge {
  return ({ side, from, to, port, name }) => {
    const facts = read();
    const { policies, problem } = facts;
    const decisions = new LocalDecisions(facts);
    const [own, other] = side === "sender" ? [from, to] : [to, from];
    const endpoint = decisions.endpoint(own.ip);
    // A container and its own node always reach each other.
    if (!endpoint || (other.kind === "node" && other.node === own.node)) return undefined;
    const { network, pod } = endpoint;
    if (pod === "unknown")
      return {
        rule: `${own.ip} is closed until this node knows its pod and the policies of its cluster`,
        fix: `see the row policies of \`heddle status\` on ${own.node}`,
      };
    const direction = side === "sender" ? "egress" : "ingress";
    const selectsByLabels = (policy: NetworkPolicy) =>
      !policy.isAudit && policy.network === network && policy[direction] && policy.endpoints.length > 0;
    if (!endpoint.labels && policies.some(selectsByLabels))
      return {
        rule: `${own.ip} is closed until its labels are known`,
        fix: "see the row docker of `heddle status`",
      };
    const protocol = port === undefined ? "other" : "tcp";
    const connection = { from: endOf(from), to: endOf(to), protocol, port: port ?? 0 } as const;
    const isAudit = decisions.decide(connection, direction).kind === "open" && endpoint.labels !== undefined;
    const by = isAudit ? decideAudit : decide;
    const inMode = ({ rule, ...rest }: PolicyDecision): PolicyDecision =>
      isAudit ? { rule: `in audit mode, ${rule}`, ...rest, isAudit } : { rule, ...rest };
    const decision = decisions.decide(connection, direction, by);
    const doubt = problem === undefined ? undefined : { problem };
    if (decision.kind === "open")
      return doubt && { rule: `no policy restricts ${direction} of ${own.ip}`, ...doubt };
    if (decision.kind === "allowed")
      return inMode({ rule: `${ruleOf(direction, decision)} allows it`, ...doubt });
    const names = name !== undefined && to.kind === "outside" ? [domainPattern(name)] : [];
    const afterLookup = decisions.decide({ ...connection, to: { ...connection.to, names } }, direction, by);
    if (afterLookup.kind === "allowed")
      return inMode({
        rule: `${ruleOf(direction, afterLookup)} allows ${name}, but ${own.ip} has not got ${other.ip} from this node's DNS`,
        fix: `look the name up in the container, with ${gateway4} as its resolver`,
      });
    return inMode({
      rule: `no ${direction} rule allows ${other.ip}; ${pod ? `pod ${pod.namespace}/${pod.name}` : own.ip} is selected by ${decision.policies.map(nameOf).join(", ")}`,
      fix: howToAdmit(other, decision.policies, direction),
    });
  };
}

function ruleOf(
  direction: string,
  { rule, policy }: { readonly rule: number; readonly policy: NetworkPolicy },
): string {
  return `${direction} rule ${rule + 1} of policy ${nameOf(policy)}`;
}

/** Within a layer-2 network, a rule can allow a connection only if the node has br_netfilter. */
export function withinSegments(judge: PolicyJudge, kernel: Pick<Kernel, "sysctl">): AsyncPolicyJudge {
  return async (question) => {
    const decision = judge(question);
    const { name, backend = "" } = question.from.network ?? {};
    const isBridged = name === question.to.network?.name && hasSegment({ backend });
    if (
      !decision ||
      decision.isAudit ||
      decision.fix !== undefined ||
      !isBridged ||
      (await hasBridgeNetfilter(kernel))
    )
      return decision;
    return { rule: wordsOf(bridgeNetfilterOff).summary, fix: wordsOf(bridgeNetfilterOff).fix };
  };
}

function howToAdmit(peer: PolicyParty, [first]: readonly NetworkPolicy[], direction: string): string {
  const scope = first && parseScope(first.network);
  const edit =
    first && scope && `kubectl -n ${shellWord(scope.namespace)} edit networkpolicy ${shellWord(first.name)}`;
  if (peer.kind === "node")
    return `admit nodes with a namespaceSelector for the label ${nodesLabel}: "true"${edit ? `, with \`${edit}\`` : ""}`;
  const how = peer.kind === "outside" && direction === "egress" ? "DNS name" : "labels";
  return `add a rule that selects ${peer.ip} by its ${how} or address, with \`${edit ?? "heddle policy apply"}\``;
}

function endOf({ ip, network }: PolicyParty): PolicyEnd {
  return { ip, ...(network && { network: network.name, networkLabels: network.labels }) };
}

function nameOf({ network, name }: NetworkPolicy): string {
  return `${network}/${name}`;
}
