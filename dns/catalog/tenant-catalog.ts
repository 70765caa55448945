/**
 * The catalog as the containers of one tenant see it. The name `db` means the tenant's `physics-db`, and the operator's `db`
 * only while that has no instance. The services, queries, keys, containers, machines and addresses of other tenants do not exist.
 * Containers exist only in the tenant's networks, and in those that it reaches.
 */
import {
  nameInTenant,
  type Tenancy,
  TenantView,
  tenantOfKey,
  tenantOfName,
} from "../../base/tenancy/index.ts";
import type { NetworkReach } from "../../registry/index.ts";
import type { CatalogReader, FederatedCatalog, MaybePromise, ReverseTarget } from "./catalog-reader.ts";
import type { ContainerDirectory } from "./container-directory.ts";

export function tenantCatalog(
  all: CatalogReader,
  tenant: string,
  tenancy: Tenancy,
  reach: NetworkReach,
): CatalogReader {
  const visible = visibleNetworks(tenant, tenancy, reach);
  const { tenants } = tenancy;
  const isVisible = (owner: string | undefined) => owner === undefined || owner === tenant;
  /** Returns the tenant's entry if `exists` accepts it, and otherwise the operator's. */
  const ownFirst = async <T>(
    name: string,
    read: (name: string) => MaybePromise<T>,
    exists: (found: T) => unknown,
  ): Promise<T> => {
    const found = await read(nameInTenant(tenant, name));
    return tenantOfName(name, tenants) !== undefined || (await exists(found)) ? found : await read(name);
  };
  const linked = (federation: FederatedCatalog): FederatedCatalog => ({
    ...federation,
    service: (name, datacenter) =>
      ownFirst(
        name,
        (each) => federation.service(each, datacenter),
        ({ found }) => found.length,
      ),
    lastPolicy: (name) =>
      federation.lastPolicy(nameInTenant(tenant, name)) ??
      (tenantOfName(name, tenants) === undefined ? federation.lastPolicy(name) : undefined),
  });
  return {
    federation: all.federation && linked(all.federation),
    service: (name, datacenter) =>
      ownFirst(
        name,
        (each) => all.service(each, datacenter),
        (found) => found?.length,
      ),
    serviceAddresses: (name, datacenter) =>
      ownFirst(
        name,
        (each) => all.serviceAddresses(each, datacenter),
        async (found) => found.length || (await all.service(nameInTenant(tenant, name), datacenter))?.length,
      ),
    async query(name, datacenter) {
      const found = await ownFirst(
        name,
        (each) => all.query(each, datacenter),
        (query) => query?.instances.length,
      );
      return found && isVisible(tenantOfName(found.service, tenants)) ? found : undefined;
    },
    container: (name, network, ...rest) =>
      visible.has(network.toLowerCase()) ? all.container(name, network, ...rest) : [],
    async reverse(ip) {
      const network = reach.networkOf(ip);
      if (network !== undefined && !visible.has(network.toLowerCase())) return [];
      const owners = await all.reverse(ip);
      const tenantOf = async ({ kind, name, datacenter }: ReverseTarget) => {
        if (kind === "node") return (await all.node(name, datacenter))?.tenant;
        return kind === "service" ? tenantOfName(name, tenants) : undefined;
      };
      const theirTenants = await Promise.all(owners.map(tenantOf));
      return owners.filter((_, at) => isVisible(theirTenants[at]));
    },
    async keys(path) {
      const { values, complete } = await all.keys(path);
      return {
        values: new Map([...values].filter(([key]) => isVisible(tenantOfKey(key, tenants)))),
        complete,
      };
    },
    async node(name, datacenter) {
      const found = await all.node(name, datacenter);
      return isVisible(found?.tenant) ? found : undefined;
    },
    nodes: async (datacenter) => (await all.nodes(datacenter)).filter((node) => isVisible(node.tenant)),
    datacenters: () => all.datacenters(),
    onChange: (listener) => all.onChange(listener),
  };
}

/** Hides the other networks, so that not even the time of an answer shows which of their containers run or start. */
export function tenantContainers(
  all: ContainerDirectory,
  tenant: string,
  tenancy: Tenancy,
  reach: NetworkReach,
): ContainerDirectory {
  const visible = visibleNetworks(tenant, tenancy, reach);
  const sees = (network = "") => visible.has(network.toLowerCase());
  return {
    holders: async (name, network) => (sees(network) ? all.holders(name, network) : []),
    hostOf: (ip) => all.hostOf(ip),
    isInUse: async (ip, hasOwner) => sees(reach.networkOf(ip)) && all.isInUse(ip, hasOwner),
    whileStarting: (name, networks, lookUp) => all.whileStarting(name, networks.filter(sees), lookUp),
    localStarts: (network) => all.localStarts(network),
  };
}

/** Returns the names in lower case. */
function visibleNetworks(tenant: string, tenancy: Tenancy, reach: NetworkReach): ReadonlySet<string> {
  return new TenantView(tenant, tenancy).resolved((from, to) => reach.reaches(from, to));
}

/** Adds the tenant's own entries to the sources of an answer, because one that appears hides the operator's. */
export function sourcesOfTenant(sources: readonly string[], tenant: string): readonly string[] {
  const own = sources.flatMap((source) => {
    const [, kind, name] =
      /^(service|service-address|query|remote\/[^/]+\/service)\/(.*)$/s.exec(source) ?? [];
    if (name === undefined) return [];
    const inTenant = nameInTenant(tenant, name);
    return [`${kind}/${inTenant}`, ...(kind === "service-address" ? [`service/${inTenant}`] : [])];
  });
  return [...new Set([...sources, ...own])];
}
