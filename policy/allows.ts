/**
 * The reference implementation: whether policies allow a new connection, and which rule decides. It is written for
 * clarity, looks at every policy each time, and is what the packet filter is compared with.
 *
 * It does not know the `--policy` of the networks, which a packet must pass as well, nor that an endpoint and its own
 * node always reach each other.
 */
import type { Ip } from "../base/addr/index.ts";
import { BlockIndex } from "./block-index.ts";
import { domainPatternsOf, matchesDomainName } from "./domain-names.ts";
import { matchesLabels } from "./label-selector.ts";
import type { NetworkPolicy, PolicyProtocol, PolicyRule } from "./network-policy.ts";
import { hasMembers, labelSetsOf, type PeerCandidate, peerGroup, selectsPeer } from "./peer-group.ts";
import { type PodPort, scopeOf } from "./pod.ts";

/** One end of a connection. Without a network it is outside of the fabric. */
export interface PolicyEnd extends PeerCandidate {
  readonly ip: Ip;
  /** Ids of the peer groups to which an endpoint of another node belongs, in place of its labels. */
  readonly groups?: ReadonlySet<string>;
  /** Named ports of a pod of another node, in place of `pod`. */
  readonly namedPorts?: readonly PodPort[];
  /** For a destination: the DNS names for which the source was given this address. */
  readonly names?: readonly string[];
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
  /** The policies that select this end, none of which allows it. Empty for a pod that is not known yet. */
  | { readonly kind: "refused"; readonly policies: readonly NetworkPolicy[] };

export function allows(policies: readonly NetworkPolicy[], connection: PolicyConnection): boolean {
  return (
    decide(policies, connection, "egress").kind !== "refused" &&
    decide(policies, connection, "ingress").kind !== "refused"
  );
}

/**
 * Decides for one end: `egress` for the source, `ingress` for the destination. A connection needs both. The labels of
 * this end must be known, so ask on its node. Policies in audit mode do not count.
 *
 *     decide(policies, { from: web, to: db, protocol: "tcp", port: 5432 }, "ingress")
 *     // { kind: "allowed", policy: { name: "database", … }, rule: 0 }
 */
export function decide(
  policies: readonly NetworkPolicy[],
  connection: PolicyConnection,
  direction: "egress" | "ingress",
): PolicyDecision {
  return decideByAll(policies.filter(isEnforced), connection, direction);
}

/**
 * Returns the decision that an end would get if its policies in audit mode were enforced. It is "open" if an enforced
 * policy selects the end: further policies can only allow more, so there is no refusal to report.
 */
export function decideAudit(
  policies: readonly NetworkPolicy[],
  connection: PolicyConnection,
  direction: "egress" | "ingress",
): PolicyDecision {
  if (decide(policies, connection, direction).kind !== "open") return { kind: "open" };
  return decideByAll(policies, connection, direction);
}

/** The decision about an endpoint's query for an outside name. */
export type QueryDecision =
  | { readonly kind: "allowed" }
  /** `policies` limit its queries. "audited": they are in audit mode, so the query is answered. */
  | { readonly kind: "refused" | "audited"; readonly policies: readonly NetworkPolicy[] };

/** One policy that limits queries is enough. The names of all the endpoint's policies are then allowed. */
export function decideQuery(
  policies: readonly NetworkPolicy[],
  endpoint: PeerCandidate,
  name: string,
): QueryDecision {
  const refusing = (among: readonly NetworkPolicy[]) =>
    among.flatMap(domainPatternsOf).some((pattern) => matchesDomainName(pattern, name))
      ? []
      : among.filter(({ limitsQueries }) => limitsQueries);
  const selecting = applying(policies, endpoint, "egress");
  const enforced = refusing(selecting.filter(isEnforced));
  if (enforced.length > 0) return { kind: "refused", policies: enforced };
  const audited = refusing(selecting);
  return audited.length > 0 ? { kind: "audited", policies: audited } : { kind: "allowed" };
}

function isEnforced({ isAudit }: NetworkPolicy): boolean {
  return !isAudit;
}

function decideByAll(
  policies: readonly NetworkPolicy[],
  connection: PolicyConnection,
  direction: "egress" | "ingress",
): PolicyDecision {
  const { from, to } = connection;
  if (from.ip === to.ip) return { kind: "open" };
  const [own, peer] = direction === "egress" ? [from, to] : [to, from];
  if (own.pod === "unknown") return { kind: "refused", policies: [] };
  const selecting = applying(policies, own, direction);
  if (selecting.length === 0) return { kind: "open" };
  for (const policy of selecting) {
    const rules = policy[direction] ?? [];
    const rule = rules.findIndex((each) => ruleAllows(policy.network, each, peer, connection));
    if (rule >= 0) return { kind: "allowed", policy, rule };
  }
  return { kind: "refused", policies: selecting };
}

/** Returns the policies that judge one direction of an endpoint. Policies add up, so the labels of its image count only while no other policy is enforced. */
export function applying(
  policies: readonly NetworkPolicy[],
  endpoint: PeerCandidate,
  direction: "egress" | "ingress",
): readonly NetworkPolicy[] {
  const all = policies.filter((policy) => policy[direction] !== undefined && selects(policy, endpoint));
  const { ownLabels: labels } = endpoint;
  const own = labels ? all.filter((policy) => selects(policy, { ...endpoint, labels })) : all;
  return own.some(isEnforced) ? own : all;
}

/** Whether the policy can apply to an endpoint: as a container of its network, or as a pod of its namespace. */
export function selects(policy: NetworkPolicy, endpoint: PeerCandidate): boolean {
  const { network, pod } = endpoint;
  if (policy.network === network)
    return labelSetsOf(endpoint).some((each) => matchesLabels(policy.endpoints, each));
  return (
    typeof pod === "object" && policy.network === scopeOf(pod) && matchesLabels(policy.endpoints, pod.labels)
  );
}

function ruleAllows(
  network: string,
  rule: PolicyRule,
  peer: PolicyEnd,
  connection: PolicyConnection,
): boolean {
  const { peers, ports } = rule;
  const blocks = BlockIndex.of(rule);
  return (
    (peers.length === 0 ||
      blocks.has(peer.ip) ||
      blocks.others.some((each) => isPeer(network, each, peer))) &&
    (ports.length === 0 || ports.some((each) => isPort(each, connection)))
  );
}

function isPeer(ownNetwork: string, peer: BlockIndex["others"][number], end: PolicyEnd): boolean {
  const { groups, names = [] } = end;
  if (peer.kind === "names")
    return peer.patterns.some((pattern) => names.some((name) => matchesDomainName(pattern, name)));
  if (groups && hasMembers(peer)) return groups.has(peerGroup(ownNetwork, peer).id);
  return selectsPeer(ownNetwork, peer, end);
}

/** A name is always that of the destination's port, in both directions. */
function isPort(allowed: PolicyRule["ports"][number], { to, protocol, port }: PolicyConnection): boolean {
  if (allowed.protocol !== protocol) return false;
  if (!("name" in allowed)) return allowed.first <= port && port <= allowed.last;
  const { namedPorts = [] } = typeof to.pod === "object" ? to.pod : to;
  return namedPorts.some(
    (each) => each.name === allowed.name && each.protocol === protocol && each.port === port,
  );
}
