/**
 * The reference implementation: whether policies allow a new connection, and which rule decides. It is written for
 * clarity, looks at every policy each time, and is what the packet filter is compared with.
 *
 * It does not know the `--policy` of the networks, which a packet must pass as well, nor that an endpoint and its own
 * node always reach each other.
 */
import { cidrContains, type Ip } from "../base/addr/index.ts";
import type { Labels } from "./label-selector.ts";
import { matchesLabels } from "./label-selector.ts";
import type { NetworkPolicy, PolicyPeer, PolicyProtocol, PolicyRule } from "./network-policy.ts";
import { hasMembers, peerGroup, selectsNetwork } from "./peer-group.ts";

/** One end of a connection. Without a network it is outside of the fabric. */
export interface PolicyEnd {
  readonly ip: Ip;
  readonly network?: string;
  readonly networkLabels?: Labels | undefined;
  readonly labels?: Labels;
  /** Ids of the peer groups to which an endpoint of another node belongs, in place of its labels. */
  readonly groups?: ReadonlySet<string>;
}

export interface PolicyConnection {
  readonly from: PolicyEnd;
  readonly to: PolicyEnd;
  /** `other`: a protocol without ports, such as ICMP. */
  readonly protocol: PolicyProtocol | "other";
  readonly port: number;
}

/** The decision of one end's policies about a connection. */
export type PolicyDecision =
  /** No policy selects this end for the direction, or an endpoint talks to itself. */
  | { readonly kind: "open" }
  /** The first rule that allows it, counted from 0 in the policy's `ingress` or `egress`. */
  | { readonly kind: "allowed"; readonly policy: NetworkPolicy; readonly rule: number }
  /** The policies that select this end, none of which allows it. */
  | { readonly kind: "refused"; readonly policies: readonly NetworkPolicy[] };

export function allows(policies: readonly NetworkPolicy[], connection: PolicyConnection): boolean {
  return (
    decide(policies, connection, "egress").kind !== "refused" &&
    decide(policies, connection, "ingress").kind !== "refused"
  );
}

/**
 * Decides for one end: `egress` for the source, `ingress` for the destination. A connection needs both. The labels of
 * this end must be known, so ask on its node.
 *
 *     decide(policies, { from: web, to: db, protocol: "tcp", port: 5432 }, "ingress")
 *     // { kind: "allowed", policy: { name: "database", … }, rule: 0 }
 */
export function decide(
  policies: readonly NetworkPolicy[],
  connection: PolicyConnection,
  direction: "egress" | "ingress",
): PolicyDecision {
  const { from, to } = connection;
  if (from.ip === to.ip) return { kind: "open" };
  const [own, peer] = direction === "egress" ? [from, to] : [to, from];
  const selecting = policies.filter(
    (policy) =>
      policy[direction] !== undefined &&
      policy.network === own.network &&
      matchesLabels(policy.endpoints, own.labels ?? {}),
  );
  if (selecting.length === 0) return { kind: "open" };
  for (const policy of selecting) {
    const rules = policy[direction] ?? [];
    const rule = rules.findIndex((each) => ruleAllows(policy.network, each, peer, connection));
    if (rule >= 0) return { kind: "allowed", policy, rule };
  }
  return { kind: "refused", policies: selecting };
}

function ruleAllows(
  network: string,
  { peers, ports }: PolicyRule,
  peer: PolicyEnd,
  { protocol, port }: PolicyConnection,
): boolean {
  return (
    (peers.length === 0 || peers.some((each) => isPeer(network, each, peer))) &&
    (ports.length === 0 ||
      ports.some((range) => range.protocol === protocol && range.first <= port && port <= range.last))
  );
}

function isPeer(
  ownNetwork: string,
  peer: PolicyPeer,
  { ip, network, networkLabels, labels = {}, groups }: PolicyEnd,
): boolean {
  if (peer.kind === "block")
    return cidrContains(peer.cidr, ip) && !peer.except.some((block) => cidrContains(block, ip));
  if (groups && hasMembers(peer)) return groups.has(peerGroup(ownNetwork, peer).id);
  if (network === undefined) return false;
  return (
    selectsNetwork(ownNetwork, peer, { name: network, labels: networkLabels }) &&
    matchesLabels(peer.endpoints, labels)
  );
}
