/** The networks of a fabric as a tenant's tokens and queries know them: its own, and the shared ones. All others do not exist. Pure. */
import { type PooledNetwork, Tenancy } from "./tenancy.ts";

export class TenantView {
  readonly tenant: string;
  readonly own: readonly PooledNetwork[];
  readonly shared: readonly PooledNetwork[];
  readonly #tenancy: Tenancy;

  /** For a caller that has read the networks itself. */
  static among(networks: Iterable<PooledNetwork>, tenant: string): TenantView {
    return new TenantView(tenant, new Tenancy(new Map(), networks));
  }

  constructor(tenant: string, tenancy: Tenancy) {
    this.tenant = tenant;
    this.#tenancy = tenancy;
    this.own = tenancy.networksOf(tenant);
    this.shared = tenancy.networks.filter(
      ({ name, policy }) => policy === "shared" && tenancy.ofNetwork(name) === undefined,
    );
  }

  owns(network: string | undefined): boolean {
    return this.#tenancy.ofNetwork(network) === this.tenant;
  }

  /** Whether the tenant had the network at that time. An earlier network of the same name or pool may have been another tenant's. */
  owned(network: string | undefined, atMs: number, nowMs: number): boolean {
    const found = this.own.find(({ name }) => name === network);
    const sinceMs = found?.createdAtMs ?? 0;
    // A time of creation in the future comes from a wrong clock, and must not hide everything until then.
    return found !== undefined && (sinceMs <= atMs || sinceMs > nowMs);
  }

  sees(network: string | undefined): boolean {
    return this.owns(network) || this.shared.some(({ name }) => name === network);
  }

  /** Returns the networks whose containers exist in DNS, in lower case. */
  resolved(reaches: (from: string, to: string) => boolean): ReadonlySet<string> {
    const reached = this.shared.filter((to) => this.own.some((from) => reaches(from.name, to.name)));
    return new Set([...this.own, ...reached].map(({ name }) => name.toLowerCase()));
  }

  /** Whether the policy with the key `NETWORK/NAME` is the tenant's. */
  ownsPolicy(key: string): boolean {
    return this.owns(key.slice(0, Math.max(0, key.lastIndexOf("/"))));
  }

  /** Returns the name of the network with this address in a pool, also if it is hidden. */
  at(address: string): string | undefined {
    return this.#tenancy.networkAt(address);
  }

  hidesAddress(address: string): boolean {
    const network = this.at(address);
    return network !== undefined && !this.sees(network);
  }
}
