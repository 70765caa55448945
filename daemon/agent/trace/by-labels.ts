/**
 * The fabric's network policies. Each node decides for its own end, because labels do not leave their node: the egress
 * policies on the sender's node, the ingress policies on the receiver's.
 */
import type { Kernel } from "../../../kernel/index.ts";
import { type FilterInput, hasSegment } from "../../../overlay/index.ts";
import { type NetworkPolicy, nodesLabel, type PolicyEnd, parseScope } from "../../../policy/index.ts";
import { bridgeNetfilterOff, hasBridgeNetfilter } from "../policy/bridge-netfilter.ts";
import { LocalDecisions } from "../policy/local-decisions.ts";
import type { AsyncPolicyJudge, PolicyJudge, PolicyParty } from "./policy.ts";

export interface LabelPolicies extends Omit<FilterInput, "networks"> {
  /** Why the packet filter is not up to date. */
  readonly problem?: string | undefined;
}

export function byLabels(read: () => LabelPolicies): PolicyJudge {
  return ({ side, from, to, port }) => {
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
      policy.network === network && policy[direction] && policy.endpoints.length > 0;
    if (!endpoint.labels && policies.some(selectsByLabels))
      return {
        rule: `${own.ip} is closed until its labels are known`,
        fix: "see the row docker of `heddle status`",
      };
    const protocol = port === undefined ? "other" : "tcp";
    const connection = { from: endOf(from), to: endOf(to), protocol, port: port ?? 0 } as const;
    const decision = decisions.decide(connection, direction);
    switch (decision.kind) {
      case "open":
        return problem === undefined
          ? undefined
          : { rule: `no policy restricts ${direction} of ${own.ip}`, problem };
      case "allowed":
        return {
          rule: `${direction} rule ${decision.rule + 1} of policy ${nameOf(decision.policy)} allows it`,
          ...(problem !== undefined && { problem }),
        };
      case "refused":
        return {
          rule: `no ${direction} rule allows ${other.ip}; ${pod ? `pod ${pod.namespace}/${pod.name}` : own.ip} is selected by ${decision.policies.map(nameOf).join(", ")}`,
          fix: howToAdmit(other, decision.policies),
        };
      default:
        return decision satisfies never;
    }
  };
}

/** Within a layer-2 network, a rule can allow a connection only if the node has br_netfilter. */
export function withinSegments(judge: PolicyJudge, kernel: Pick<Kernel, "sysctl">): AsyncPolicyJudge {
  return async (question) => {
    const decision = judge(question);
    const { name, backend = "" } = question.from.network ?? {};
    const isBridged = name === question.to.network?.name && hasSegment({ backend });
    if (!decision || decision.fix !== undefined || !isBridged || (await hasBridgeNetfilter(kernel)))
      return decision;
    return { rule: bridgeNetfilterOff.cause, fix: bridgeNetfilterOff.fix };
  };
}

function howToAdmit(peer: PolicyParty, [first]: readonly NetworkPolicy[]): string {
  const scope = first && parseScope(first.network);
  const edit = first && scope && `kubectl -n ${scope.namespace} edit networkpolicy ${first.name}`;
  if (peer.kind === "node")
    return `admit nodes with a namespaceSelector for the label ${nodesLabel}: "true"${edit ? `, with \`${edit}\`` : ""}`;
  return `add a rule that selects ${peer.ip} by its labels or address, with \`${edit ?? "heddle policy apply"}\``;
}

function endOf({ ip, network }: PolicyParty): PolicyEnd {
  return { ip, ...(network && { network: network.name, networkLabels: network.labels }) };
}

function nameOf({ network, name }: NetworkPolicy): string {
  return `${network}/${name}`;
}
