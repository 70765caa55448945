/**
 * Asks the reference implementation of policies about an endpoint of this node. Nodes do not replicate labels, so a peer
 * on another node is known by the groups to which it belongs. An instance serves one moment: it keeps what it has read.
 */
import type { Ip } from "../../../base/addr/index.ts";
import {
  decide,
  egressPortsOf,
  type NetworkPolicy,
  type PolicyEnd,
  peerGroupsOf,
  portGroupId,
  selects,
} from "../../../policy/index.ts";
import type { PolicyEndpoint } from "../kernel/filter-input.ts";
import type { DecisionFacts } from "./node-policies.ts";

type Facts = Pick<DecisionFacts, "policies" | "endpoints" | "remoteMembers" | "remotePorts" | "namesOf">;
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

  /**
   * Decides for the source (`egress`) or the destination. An end that is no endpoint of this node is open. A destination
   * without `names` has those under which the source may reach it now. `by` may also be `decideAudit`.
   */
  decide(connection: Connection, direction: "egress" | "ingress", by = decide): ReturnType<typeof decide> {
    const own = this.endpoint(direction === "egress" ? connection.from.ip : connection.to.ip);
    if (!own) return { kind: "open" };
    const policies = this.#selectingPolicies(own);
    const known = (end: PolicyEnd): PolicyEnd => {
      const local = this.endpoint(end.ip);
      if (local) return { ...local, ip: end.ip };
      const groups = policies
        .flatMap(peerGroupsOf)
        .filter(({ id }) => this.#facts.remoteMembers(id).includes(end.ip));
      const namedPorts = policies
        .flatMap(egressPortsOf)
        .flatMap((named) =>
          (this.#facts.remotePorts?.(portGroupId(named)) ?? [])
            .filter(({ ip }) => ip === end.ip)
            .map(({ port }) => ({ ...named, port })),
        );
      return { ...end, groups: new Set(groups.map(({ id }) => id)), namedPorts };
    };
    const { from, to } = connection;
    const names = this.#facts.namesOf?.(from.ip, to.ip) ?? [];
    return by(policies, { ...connection, from: known(from), to: known({ names, ...to }) }, direction);
  }

  #selectingPolicies(endpoint: PolicyEndpoint): readonly NetworkPolicy[] {
    const found =
      this.#selecting.get(endpoint) ?? this.#facts.policies.filter((policy) => selects(policy, endpoint));
    this.#selecting.set(endpoint, found);
    return found;
  }
}
