/**
 * The containers of this node as clients of DNS. A container sends its queries from one address and connects from any, so
 * a client has the endpoints of all its networks. The index is rebuilt at the first query after a change, and searches
 * the policies only for the endpoints that have changed.
 */
import { isDeepStrictEqual } from "node:util";
import type { Ip } from "../../base/addr/index.ts";
import type { ContainerNames } from "../../daemon/agent/index.ts";
import {
  domainPatternsOf,
  isOfCluster,
  type NetworkPolicy,
  selects,
  usesDomainNames,
} from "../../policy/index.ts";
import type { NodePolicies } from "../policy/agent/node-policies.ts";
import type { PolicyEndpoint } from "../policy/kernel/filter-input.ts";

export interface ClientEndpoint {
  readonly endpoint: PolicyEndpoint;
  /** The policies with names or a limit of queries that select it. */
  readonly policies: readonly NetworkPolicy[];
  /** The names of those policies. */
  readonly patterns: readonly string[];
  /** Such policies that may select it, while its labels are unknown. */
  readonly undecided: readonly NetworkPolicy[];
}

export interface DnsClient {
  readonly name: string;
  readonly addresses: readonly Ip[];
  readonly endpoints: readonly ClientEndpoint[];
}

export class DnsClients {
  readonly #policies: Pick<NodePolicies, "all" | "endpoints">;
  readonly #names: Pick<ContainerNames, "at">;
  #concerning:
    | { readonly of: readonly NetworkPolicy[]; readonly found: readonly NetworkPolicy[] }
    | undefined;
  #index:
    | {
        readonly of: readonly PolicyEndpoint[];
        readonly policies: readonly NetworkPolicy[];
        readonly clients: ReadonlyMap<Ip, DnsClient>;
      }
    | undefined;

  constructor(policies: Pick<NodePolicies, "all" | "endpoints">, names: Pick<ContainerNames, "at">) {
    this.#policies = policies;
    this.#names = names;
  }

  /** The policies of the fabric that have names or limit queries. */
  get policies(): readonly NetworkPolicy[] {
    const { all } = this.#policies;
    if (this.#concerning?.of !== all) this.#concerning = { of: all, found: all.filter(usesDomainNames) };
    return this.#concerning.found;
  }

  at(ip: Ip): DnsClient | undefined {
    return this.#byAddress().get(ip);
  }

  /** Returns the names that policies allow for the endpoint with this address. */
  patternsOf(ip: Ip): readonly string[] {
    return this.at(ip)?.endpoints.find(({ endpoint }) => endpoint.ips.includes(ip))?.patterns ?? [];
  }

  list(): readonly DnsClient[] {
    return [...new Set(this.#byAddress().values())];
  }

  #byAddress(): ReadonlyMap<Ip, DnsClient> {
    const { endpoints } = this.#policies;
    if (this.#index?.of === endpoints) return this.#index.clients;
    const byId = new Map<string, { name: string; addresses: Ip[]; endpoints: ClientEndpoint[] }>();
    const clients = new Map<Ip, DnsClient>();
    const before = this.#index?.policies === this.policies ? this.#index.clients : undefined;
    for (const endpoint of endpoints) {
      const [first] = endpoint.ips;
      if (!first) continue;
      const { id, name } = this.#names.at(first) ?? { id: first, name: first };
      const client = byId.get(id) ?? { name, addresses: [], endpoints: [] };
      byId.set(id, client);
      client.addresses.push(...endpoint.ips);
      const known = before?.get(first)?.endpoints.find((each) => isDeepStrictEqual(each.endpoint, endpoint));
      client.endpoints.push(known ? { ...known, endpoint } : this.#withPolicies(endpoint));
      for (const ip of endpoint.ips) clients.set(ip, client);
    }
    this.#index = { of: endpoints, policies: this.policies, clients };
    return clients;
  }

  #withPolicies(endpoint: PolicyEndpoint): ClientEndpoint {
    const isUndecided = (policy: NetworkPolicy) =>
      isOfCluster(policy)
        ? endpoint.pod === "unknown"
        : !endpoint.labels && policy.network === endpoint.network && policy.endpoints.length > 0;
    const undecided = this.policies.filter(isUndecided);
    const policies = this.policies.filter((policy) => !isUndecided(policy) && selects(policy, endpoint));
    return { endpoint, policies, patterns: policies.flatMap(domainPatternsOf), undecided };
  }
}
