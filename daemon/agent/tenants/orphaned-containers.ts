/**
 * Takes the interface from a running container whose network was removed by force, if that network or its successor is a tenant's.
 * The packet filter knows a tenant only by the pools of existing networks, so the container would be unconfined, or another owner's.
 */
import type { Ip } from "../../../base/addr/index.ts";
import { type Tenancy, tenantOfNetworkName } from "../../../base/tenancy/index.ts";
import type { NodeIpam } from "../../../ipam/index.ts";
import type { EndpointService } from "../../../plugins/index.ts";

export interface OrphanSources {
  readonly ipam: Pick<NodeIpam, "leases" | "remains">;
  readonly endpoints: Pick<EndpointService, "detachVoid" | "list">;
}

export class OrphanedContainers {
  readonly #sources: OrphanSources;
  #before: Tenancy;
  /** Their addresses, until the interfaces are gone. */
  #pending: readonly Ip[] = [];

  /** @param cached the tenancy with which the agent starts */
  constructor(sources: OrphanSources, cached: Tenancy) {
    this.#sources = sources;
    this.#before = cached;
  }

  /** Call it with each confirmed view before a container can attach by it, and again to repeat a failure. Returns the errors. */
  async follow(now: Tenancy): Promise<readonly unknown[]> {
    const { endpoints } = this.#sources;
    const before = this.#before;
    this.#before = now;
    const found = before.isEmpty && now.isEmpty ? [] : this.#find(before, now);
    this.#pending = [...new Set([...this.#pending, ...found])];
    if (this.#pending.length === 0) return [];
    const errors = await endpoints.detachVoid(this.#pending);
    const attached = endpoints.list().flatMap((each) => (each.phase === "attached" ? each.addresses : []));
    this.#pending = this.#pending.filter((ip) => attached.some((each) => each.ip === ip));
    return errors;
  }

  #find(before: Tenancy, now: Tenancy): readonly Ip[] {
    const { ipam } = this.#sources;
    // An agent that starts later has only the name to go by.
    const isOfTenant = (network: string) =>
      (before.ofNetwork(network) ?? tenantOfNetworkName(network, now.tenants)) !== undefined;
    // A node that returns claims its blocks again, also in a later network with the same name and pool.
    const earlier = new Map(
      before === now ? [] : before.networks.map((each) => [each.name, each.createdAtMs]),
    );
    const replaced = now.networks.filter(
      ({ name, createdAtMs }) => (earlier.get(name) ?? createdAtMs) !== createdAtMs,
    );
    const inReplaced = replaced.flatMap(({ name }) =>
      ipam.leases().filter(({ network }) => network === name),
    );
    return [...ipam.remains().leases, ...inReplaced].flatMap(({ network, ip }) =>
      isOfTenant(network) ? ip : [],
    );
  }
}
