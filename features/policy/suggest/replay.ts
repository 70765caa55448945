/**
 * Replays what was watched against the suggested policies, as if they were enforced and the only ones. It uses the reference
 * implementation of policies and none of the code that wrote them, so a mistake there becomes a gap and not an outage.
 *
 * Cost: a flow meets only the rules with selectors and those with its own address or names. Leaving out the others can only
 * refuse more. Pure.
 */
import type { FlowEnd, LabelledContainer } from "../../../api/index.ts";
import { cidrFromIp, familyOf, parseIp } from "../../../base/addr/index.ts";
import {
  allows,
  decide,
  decideQuery,
  type KubernetesPolicy,
  type Labels,
  type NetworkPolicy,
  nodeLabels,
  nodesNetwork,
  type PolicyEnd,
  type PolicyRule,
  policyOf,
  selects,
} from "../../../policy/index.ts";
import { type Contact, type Contacts, flowText, type Judge } from "./contacts.ts";
import type { Workload } from "./workloads.ts";

/** Returns a text for each allowed flow and each answered lookup that the policies would refuse. */
export function refusedInReplay(written: readonly KubernetesPolicy[], { admitted }: Contacts): string[] {
  const all = written.map(policyOf);
  return [...admitted].flatMap(([workload, contacts]) => {
    const candidate = candidateOf(workload);
    const policies = all.filter((policy) => selects(policy, candidate));
    if (policies.length === 0) return [];
    const narrowed = policies.map(narrower);
    const isRefused = (contact: Contact) =>
      decide(
        narrowed.map((narrow) => narrow(contact)),
        connectionOf(workload, contact),
        contact.direction,
      ).kind === "refused";
    const flows = contacts.filter((contact) => !contact.isOwnNode && isRefused(contact));
    const names = new Set([
      ...workload.members.flatMap(({ lookups }) => lookups?.answered ?? []),
      ...contacts.flatMap(({ direction, end }) => (direction === "egress" && end.names) || []),
    ]);
    const queries = [...names].filter((name) => decideQuery(policies, candidate, name).kind !== "allowed");
    return [
      ...flows.map(({ flow }) => flowText(flow)),
      ...queries.map((name) => `the lookup of ${name} by ${workload.members[0]?.name}`),
    ];
  });
}

/** Judges by the fabric's policies. It refuses only where it knows all that they can ask about the other end. */
export function judgeBy(
  policies: readonly NetworkPolicy[],
  networks: readonly { readonly name: string; readonly labels?: Labels | undefined }[],
): Judge {
  const labels = new Map(networks.map(({ name, labels }) => [name, labels]));
  const labelled = (end: PolicyEnd) => ({ ...end, networkLabels: labels.get(end.network ?? "") });
  return (workload, contact) => {
    const { end, peer, flow } = contact;
    if (workload.pod || flow.via || (peer ? peer.pod : end.kind !== "outside")) return false;
    const connection = connectionOf(workload, contact);
    return !allows(policies, { ...connection, from: labelled(connection.from), to: labelled(connection.to) });
  };
}

/** Returns a function that reduces the policy to the peers that may match a contact. */
function narrower(policy: NetworkPolicy): (contact: Contact) => NetworkPolicy {
  const index = (rules: readonly PolicyRule[] = []) =>
    Map.groupBy(
      rules.flatMap(({ peers, ports }) =>
        peers.flatMap((peer) => {
          const keys = peer.kind === "names" ? peer.patterns : [peer.kind === "block" ? peer.cidr : ""];
          return keys.map((key) => ({ key, peers: [peer], ports }));
        }),
      ),
      ({ key }) => key,
    );
  const indexes = { ingress: index(policy.ingress), egress: index(policy.egress) };
  return ({ direction, end }) => {
    const ip = parseIp(end.address);
    const keys = ["", cidrFromIp(ip, familyOf(ip) === 4 ? 32 : 128), ...(end.names ?? [])];
    return { ...policy, [direction]: keys.flatMap((key) => indexes[direction].get(key) ?? []) };
  };
}

function connectionOf(workload: Workload, { direction, flow, end, peer }: Contact) {
  const isEgress = direction === "egress";
  const own = { ...candidateOf(workload), ip: parseIp((isEgress ? flow.from : flow.to).address) };
  const other = { ...(peer ? candidateOf(peer) : factsOf(end)), ip: parseIp(end.address) };
  const protocol = (["tcp", "udp", "sctp"] as const).find((each) => each === flow.protocol) ?? "other";
  return {
    from: isEgress ? own : other,
    to: isEgress ? other : own,
    protocol,
    port: flow.port ?? 0,
  } as const;
}

function candidateOf({ network, labels, pod }: Pick<LabelledContainer, "network" | "labels" | "pod">) {
  return pod
    ? { network, pod: { ...pod, name: "", labels, namespaceLabels: {}, namedPorts: [] } }
    : { network, labels };
}

function factsOf({ kind, node = "", network, names, isInternal }: FlowEnd): Omit<PolicyEnd, "ip"> {
  if (kind === "node")
    return { network: nodesNetwork.name, networkLabels: nodesNetwork.labels, labels: nodeLabels(node, {}) };
  if (kind === "container" && network !== undefined) return { network };
  return kind === "outside" && names && !isInternal ? { names } : {};
}
