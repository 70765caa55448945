/**
 * Asks the reference implementation of policies about an endpoint of this node. Labels do not leave their node, so a peer
 * on another node is known by the groups to which it belongs. An instance serves one moment: it keeps what it has read.
 */
import type { Ip } from "../../../base/addr/index.ts";
import type { FilterInput, PolicyEndpoint } from "../../../overlay/index.ts";
import {
  decide,
  matchesLabels,
  type NetworkPolicy,
  type PolicyEnd,
  peerGroupsOf,
} from "../../../policy/index.ts";

type Facts = Pick<FilterInput, "policies" | "endpoints" | "remoteMembers">;
type Connection = Parameters<typeof decide>[1];

export class LocalDecisions {
  readonly #facts: Facts;
  readonly #endpoints: ReadonlyMap<Ip, PolicyEndpoint>;
  readonly #selecting = new Map<PolicyEndpoint, readonly NetworkPolicy[]>();

  constructor(facts: Facts) {
    this.#facts = facts;
    this.#endpoints = new Map(facts.endpoints.flatMap((each) => each.ips.map((ip) => [ip, each] as const)));
  }

  endpoint(ip: Ip): PolicyEndpoint | undefined {
    return this.#endpoints.get(ip);
  }

  /** Decides for the source (`egress`) or the destination. An end that is no endpoint of this node is open. */
  decide(connection: Connection, direction: "egress" | "ingress"): ReturnType<typeof decide> {
    const own = this.endpoint(direction === "egress" ? connection.from.ip : connection.to.ip);
    if (!own) return { kind: "open" };
    const policies = this.#selectingPolicies(own);
    const known = (end: PolicyEnd): PolicyEnd => {
      const { network, networkLabels, labels = {} } = this.endpoint(end.ip) ?? {};
      if (network !== undefined) return { ip: end.ip, network, networkLabels, labels };
      const groups = policies
        .flatMap(peerGroupsOf)
        .filter(({ id }) => this.#facts.remoteMembers(id).includes(end.ip));
      return { ...end, groups: new Set(groups.map(({ id }) => id)) };
    };
    return decide(
      policies,
      { ...connection, from: known(connection.from), to: known(connection.to) },
      direction,
    );
  }

  #selectingPolicies(endpoint: PolicyEndpoint): readonly NetworkPolicy[] {
    const { network, labels = {} } = endpoint;
    const found =
      this.#selecting.get(endpoint) ??
      this.#facts.policies.filter(
        (policy) => policy.network === network && matchesLabels(policy.endpoints, labels),
      );
    this.#selecting.set(endpoint, found);
    return found;
  }
}
