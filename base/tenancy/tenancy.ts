/**
 * The tenants of a fabric with their networks. Pools never overlap, so an address tells its network and its tenant. Servers,
 * agents and DNS decide with the same object. Immutable.
 */
import { type Cidr, PoolIndex } from "../addr/index.ts";
import { type OwnedNetwork, tenantNameGrammar, tenantOfName, tenantOfNetwork } from "./names.ts";
import type { TenantRecord, Tenants } from "./tenant-record.ts";

/** The part of a node's limits, and of the service addresses, that one tenant may use. */
export const tenantShare = 0.25;

export interface PooledNetwork extends OwnedNetwork {
  readonly name: string;
  readonly policy?: string;
  readonly createdAtMs?: number;
  readonly pools: readonly { readonly cidr: Cidr }[];
}

export class Tenancy {
  /** Includes the lost ones, so that a lost record opens nothing. */
  readonly tenants: Tenants;
  /** The tenants without a record that a network still names, as after the restore of an older backup. */
  readonly lost: readonly string[];
  /** All networks, also those of the operator. */
  readonly networks: readonly PooledNetwork[];
  /** The networks of each tenant that has one. */
  readonly owned = new Map<string, PooledNetwork[]>();
  readonly #owners = new Map<string, string>();
  #pools: PoolIndex<string> | undefined;

  constructor(recorded: Tenants, networks: Iterable<PooledNetwork>) {
    this.networks = [...networks];
    for (const network of this.networks) {
      const tenant = tenantOfNetwork(network);
      if (tenant === undefined) continue;
      this.#owners.set(network.name, tenant);
      this.owned.set(tenant, [...this.networksOf(tenant), network]);
    }
    this.lost = [...this.owned.keys()].filter((name) => !recorded.has(name) && tenantNameGrammar.test(name));
    const standIns = this.lost.map((name): [string, TenantRecord] => [
      name,
      { name, createdAtMs: 0, quotas: {} },
    ]);
    this.tenants = standIns.length === 0 ? recorded : new Map([...recorded, ...standIns]);
  }

  get isEmpty(): boolean {
    return this.tenants.size === 0;
  }

  /** Equal for the same tenants, quotas and pools. */
  digest(): string {
    return JSON.stringify([...this.tenants.values()].map((each) => [each, this.poolsOf(each.name)]));
  }

  networksOf(tenant: string): readonly PooledNetwork[] {
    return this.owned.get(tenant) ?? [];
  }

  poolsOf(tenant: string): readonly Cidr[] {
    return this.networksOf(tenant)
      .flatMap(({ pools }) => pools.map(({ cidr }) => cidr))
      .sort();
  }

  /** Returns the name of the network that has the address in a pool; undefined also for a host name. */
  networkAt(address: string | undefined): string | undefined {
    this.#pools ??= new PoolIndex(
      this.networks.flatMap(({ name, pools }) => pools.map(({ cidr }) => [cidr, name] as const)),
    );
    return this.#pools.at(address);
  }

  ofName(name: string): string | undefined {
    return tenantOfName(name, this.tenants);
  }

  /** Returns the tenant for which the ID of a service or a check is reserved. IDs of checks may be derived from the former. */
  ofId(id: string): string | undefined {
    return this.ofName(id.replace(/^(service|docker|running|_service_maintenance):/, ""));
  }

  ofNetwork(network: string | undefined): string | undefined {
    return network === undefined ? undefined : this.#owners.get(network);
  }

  ofAddress(address: string | undefined): string | undefined {
    return this.#owners.size === 0 ? undefined : this.ofNetwork(this.networkAt(address));
  }
}
