/**
 * The address plan as a tenant reads it. A hidden network behaves like one that does not exist, and no node is asked
 * about it. The reasons that nodes give are free text, so a fixed one replaces them.
 */
import { hostCidr, type Ip } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { TenantView } from "../../base/tenancy/index.ts";
import type { Rights } from "../../registry/index.ts";
import type { AddressBackend, ContainerFilter } from "../heddle/addresses.ts";
import type { FabricBackend } from "../heddle/fabric-backend.ts";

export const unobservedReason = "it gave no complete answer; if that lasts, ask the operator";

type Networks = TenantView;

/** Returns undefined unless the token is a tenant's. */
export async function networksOfTenant(
  { tenant }: Rights,
  fabric: Pick<FabricBackend, "networks"> | undefined,
): Promise<Networks | undefined> {
  return tenant === undefined ? undefined : TenantView.among((await fabric?.networks()) ?? [], tenant);
}

export function listedNetworks({ own, shared }: Networks) {
  const outlines = shared.map(({ name, policy, pools }) => ({
    name,
    policy,
    pools: pools.map(({ cidr }) => ({ cidr })),
  }));
  return [...own, ...outlines].toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

/** Returns the tenant's networks that a filter selects; none for a shared one. @throws IPAM_NETWORK_NOT_FOUND */
export function chosenNetworks(networks: Networks, only: string | undefined): readonly string[] {
  if (only !== undefined && !networks.sees(only))
    throw new FabricError(
      "IPAM_NETWORK_NOT_FOUND",
      `read network ${JSON.stringify(only.slice(0, 80))}: no such network; see \`heddle network ls\``,
    );
  return networks.own.map(({ name }) => name).filter((name) => only === undefined || name === only);
}

export async function addressesFor(
  rights: Rights,
  backend: AddressBackend,
  fabric: FabricBackend | undefined,
): Promise<AddressBackend> {
  const networks = await networksOfTenant(rights, fabric);
  if (!networks) return backend;
  const isHidden = async (node: string) =>
    ((await fabric?.nodes()) ?? []).some(
      ({ name, id, tenant }) =>
        rights.hidesNodeOf(tenant) && [name.toLowerCase(), id].includes(node.toLowerCase()),
    );
  return {
    async holderOf(address) {
      const found = await holderForTenant(backend, networks, rights, address);
      return found.kind === "node" && (await isHidden(found.node ?? ""))
        ? { address, kind: "outside" }
        : found;
    },
    async containers(filter) {
      const { node } = filter;
      if (
        node === undefined ||
        !(await isHidden(node)) ||
        chosenNetworks(networks, filter.network).length === 0
      )
        return containersOfTenant(backend, networks, filter);
      // The same words as for a node that does not exist.
      throw new FabricError(
        "IPAM_NODE_NOT_FOUND",
        `show node ${JSON.stringify(node.slice(0, 80))}: no such node; see \`heddle node ls\``,
      );
    },
    node: () => Promise.reject(rights.denied("operator", "", "read")),
  };
}

export async function holderForTenant(
  backend: AddressBackend,
  networks: Networks,
  rights: Rights,
  address: Ip,
): ReturnType<AddressBackend["holderOf"]> {
  if (networks.hidesAddress(address)) return { address, kind: "outside" };
  const network = networks.at(address);
  if (network !== undefined && !networks.owns(network)) return { address, kind: "shared", network };
  const found = await backend.holderOf(address);
  // Routes are the operator's.
  if (found.kind === "outside") return { address, kind: "outside" };
  const { service, pool, reason } = found;
  if (service === undefined || rights.allows("service", service, "read"))
    return { ...found, ...(reason !== undefined && { reason: unobservedReason }) };
  // A public address is its own pool, and is outside of the fabric while no service has it.
  const isPublic = pool === undefined || pool === hostCidr(address);
  return isPublic ? { address, kind: "outside" } : { address, kind: "free", pool };
}

async function containersOfTenant(
  backend: AddressBackend,
  networks: Networks,
  filter: ContainerFilter,
): ReturnType<AddressBackend["containers"]> {
  const lists = [];
  for (const network of chosenNetworks(networks, filter.network))
    lists.push(await backend.containers({ ...filter, network }));
  const silent = new Set(lists.flatMap(({ unobserved }) => unobserved.map(({ node }) => node)));
  return {
    containers: lists
      .flatMap(({ containers }) => containers.filter(({ network }) => networks.owns(network)))
      .toSorted((a, b) => Number(a.node > b.node) - Number(a.node < b.node)),
    unobserved: [...silent].sort().map((node) => ({ node, reason: unobservedReason })),
  };
}
