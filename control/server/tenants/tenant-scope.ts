/**
 * The part of the fabric that belongs to one tenant, by which the servers confine the tenant's nodes. Without a tenant it is
 * the operator's part, for a node whose release lacks tenants. Pure and immutable.
 */
import { type TenantNames, tenantOfName, tenantOfNetworkName } from "../../../policy/index.ts";
import { type NetworkReach, parseContainerService } from "../../../registry/index.ts";

export interface Ownership {
  readonly tenants: TenantNames;
  /** The tenant of each network that has one. */
  readonly networks: ReadonlyMap<string, string>;
  readonly reach: NetworkReach;
}

export class TenantScope {
  readonly tenant: string | undefined;
  readonly #ownership: Ownership;

  constructor(tenant: string | undefined, ownership: Ownership) {
    this.tenant = tenant;
    this.#ownership = ownership;
  }

  ownsName(name: string): boolean {
    return tenantOfName(name, this.#ownership.tenants) === this.tenant;
  }

  /** Returns the network of an address in the tenant's pools. */
  ownNetworkAt(address: string): string | undefined {
    const network = this.#ownership.reach.networkOf(address);
    return this.#ownership.networks.get(network ?? "") === this.tenant ? network : undefined;
  }

  /** Whether the owner is another tenant. Undefined stands for the operator. */
  hidesOwner(owner: string | undefined): boolean {
    return owner !== undefined && owner !== this.tenant;
  }

  /** Takes the name of a service, of a query, or of a container's record. */
  hidesName(name: string): boolean {
    const container = parseContainerService(name.toLowerCase());
    return container
      ? this.hidesNetwork(container.network)
      : this.hidesOwner(tenantOfName(name, this.#ownership.tenants));
  }

  hidesNetwork(network: string): boolean {
    // An older network of the operator can have a tenant's prefix, and its nodes need its policies.
    if (this.tenant === undefined) return this.#ownership.networks.has(network);
    return this.hidesOwner(tenantOfNetworkName(network, this.#ownership.tenants));
  }

  hidesAddress(address: string): boolean {
    const { networks, reach } = this.#ownership;
    return this.hidesOwner(networks.get(reach.networkOf(address) ?? ""));
  }
}
