/** The fabric as the machines of one tenant get it from the servers: everything but the entries of other tenants. Pure and immutable. */
import { tenantOfNetworkName } from "./names.ts";
import type { PooledNetwork, Tenancy } from "./tenancy.ts";

export class MachineView {
  readonly tenant: string;
  readonly #tenancy: Tenancy;

  constructor(tenant: string, tenancy: Tenancy) {
    this.tenant = tenant;
    this.#tenancy = tenancy;
  }

  ownsName(name: string): boolean {
    return this.#tenancy.ofName(name) === this.tenant;
  }

  ownsNetworkNamed(name: string): boolean {
    return this.#tenancy.ofNetwork(name) === this.tenant;
  }

  /** False for an earlier network of the same name, which may have had another owner. */
  ownsNetwork({ name, createdAtMs }: Pick<PooledNetwork, "name" | "createdAtMs">): boolean {
    return this.#tenancy
      .networksOf(this.tenant)
      .some((network) => network.name === name && network.createdAtMs === createdAtMs);
  }

  /** Returns the network of an address in the tenant's pools. */
  ownNetworkAt(address: string): string | undefined {
    return this.#tenancy.ofAddress(address) === this.tenant ? this.#tenancy.networkAt(address) : undefined;
  }

  /** Whether the owner is another tenant. Undefined stands for the operator. */
  hidesOwner(owner: string | undefined): boolean {
    return owner !== undefined && owner !== this.tenant;
  }

  /** Takes the name of a service or of a query. */
  hidesName(name: string): boolean {
    return this.hidesOwner(this.#tenancy.ofName(name));
  }

  /** Goes by the name, because the records of a network can arrive before it. */
  hidesNetwork(network: string): boolean {
    return this.hidesOwner(tenantOfNetworkName(network, this.#tenancy.tenants));
  }

  hidesAddress(address: string): boolean {
    return this.hidesOwner(this.#tenancy.ofAddress(address));
  }
}
