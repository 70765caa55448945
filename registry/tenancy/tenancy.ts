/**
 * The tenants of a fabric with the pools of their networks. Pools never overlap, so an address tells its tenant. Servers
 * and agents decide about registrations with the same object. Immutable.
 */
import type { Cidr } from "../../base/addr/index.ts";
import { type OwnedNetwork, tenantOfName, tenantOfNetwork } from "../../policy/index.ts";
import type { Tenants } from "../acl/tenant-record.ts";
import { NetworkReach } from "../catalog/network-reach.ts";

/** The part of a node's limits, and of the service addresses, that one tenant may use. */
export const tenantShare = 0.25;

export interface TenancyNetwork extends OwnedNetwork {
  readonly pools: readonly { readonly cidr: Cidr }[];
}

export class Tenancy {
  readonly tenants: Tenants;
  readonly #pools = new Map<string, readonly Cidr[]>();
  #search: NetworkReach | undefined;

  constructor(tenants: Tenants, networks: Iterable<TenancyNetwork>) {
    this.tenants = tenants;
    for (const network of networks) {
      const tenant = tenantOfNetwork(network);
      if (tenant !== undefined)
        this.#pools.set(tenant, [...this.poolsOf(tenant), ...network.pools.map(({ cidr }) => cidr)].sort());
    }
  }

  /** False also if only a network is left of a tenant. */
  get isEmpty(): boolean {
    return this.tenants.size + this.#pools.size === 0;
  }

  /** Equal for the same tenants, quotas and pools. */
  digest(): string {
    return JSON.stringify([...this.tenants.values()].map((each) => [each, this.poolsOf(each.name)]));
  }

  poolsOf(tenant: string): readonly Cidr[] {
    return this.#pools.get(tenant) ?? [];
  }

  ofName(name: string): string | undefined {
    return tenantOfName(name, this.tenants);
  }

  /** Returns the tenant for which the ID of a service or a check is reserved. IDs of checks may be derived from the former. */
  ofId(id: string): string | undefined {
    return this.ofName(id.replace(/^(service|docker|running|_service_maintenance):/, ""));
  }

  /** Returns undefined for a host name. */
  ofAddress(address: string | undefined): string | undefined {
    if (this.#pools.size === 0) return undefined;
    this.#search ??= new NetworkReach(
      [...this.#pools].map(([name, pools]) => ({ name, pools, policy: "isolated" })),
    );
    return this.#search.networkOf(address);
  }
}
