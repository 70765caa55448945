/** The networks of a fabric as one tenant knows them: its own, and the shared ones. All others do not exist for it. Pure. */
import { type Cidr, cidrContains, type Ip } from "../base/addr/index.ts";
import { type OwnedNetwork, tenantOfNetwork } from "./tenant.ts";

export interface PooledNetwork extends OwnedNetwork {
  readonly name: string;
  readonly policy?: string;
  readonly pools: readonly { readonly cidr: Cidr }[];
}

export class TenantNetworks<Network extends PooledNetwork = PooledNetwork> {
  readonly tenant: string;
  readonly own: readonly Network[];
  readonly shared: readonly Network[];
  readonly #all: readonly Network[];

  constructor(tenant: string, networks: Iterable<Network>) {
    this.tenant = tenant;
    this.#all = [...networks];
    this.own = this.#all.filter((network) => tenantOfNetwork(network) === tenant);
    this.shared = this.#all.filter((network) => network.policy === "shared" && !tenantOfNetwork(network));
  }

  owns(network: string | undefined): boolean {
    return this.own.some(({ name }) => name === network);
  }

  sees(network: string | undefined): boolean {
    return this.owns(network) || this.shared.some(({ name }) => name === network);
  }

  /** Whether the policy with the key `NETWORK/NAME` is the tenant's. */
  ownsPolicy(key: string): boolean {
    return this.owns(key.slice(0, Math.max(0, key.lastIndexOf("/"))));
  }

  /** Returns the name of the network with this address in a pool, also if it is hidden. */
  at(ip: Ip): string | undefined {
    return this.#all.find(({ pools }) => pools.some(({ cidr }) => cidrContains(cidr, ip)))?.name;
  }

  hidesAddress(ip: Ip): boolean {
    const network = this.at(ip);
    return network !== undefined && !this.sees(network);
  }
}
