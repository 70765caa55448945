/**
 * The catalog as the containers of one tenant see it. The name `db` means the tenant's `physics-db`. It means the operator's
 * `db` only while the tenant has no instance of that name, healthy or not, and has had none within the holding time. Every naming
 * scheme reads the catalog through this file, so that holds for all of them.
 *
 * The services, queries, keys, containers, machines and addresses of other tenants do not exist.
 * Containers exist only in the tenant's networks, and in those that it reaches.
 */
import {
  nameInTenant,
  type Tenancy,
  TenantView,
  tenantOfKey,
  tenantOfName,
} from "../../base/tenancy/index.ts";
import type { ResolverOptions } from "../resolver/resolver.ts";
import {
  type CatalogReader,
  changeKey,
  type FederatedCatalog,
  type MaybePromise,
  type QueryAnswer,
  type ReverseTarget,
} from "./catalog-reader.ts";
import type { ContainerDirectory } from "./container-directory.ts";

/** Returns the options of the resolver for one tenant. */
export function optionsOfTenant(options: ResolverOptions, tenant: string, tenancy: Tenancy): ResolverOptions {
  const { catalog, containers, networks } = options;
  const reach = networks?.reach();
  const visible = new TenantView(tenant, tenancy).resolved((from, to) => reach?.reaches(from, to) ?? false);
  const record = tenancy.tenants.get(tenant);
  const isHeld = (name: string) => (record && networks?.isHeld?.(record, name.toLowerCase())) ?? false;
  const service: CatalogReader["service"] = async (name, datacenter) => {
    const found = await catalog.service(name, datacenter);
    if (record && found?.length && tenancy.ofName(name) === tenant)
      await networks?.noteUsed?.(record, name.toLowerCase());
    return found;
  };
  const scope = { tenant, tenancy, visible, isHeld, service, home: options.datacenter };
  return {
    ...options,
    catalog: tenantCatalog(catalog, scope),
    containers: containers && tenantContainers(containers, scope),
    tenant: { name: tenant, sourcesOf: (sources) => sourcesOfTenant(sources, tenant) },
  };
}

interface Scope {
  readonly tenant: string;
  readonly tenancy: Tenancy;
  /** The networks whose containers exist, in lower case. */
  readonly visible: ReadonlySet<string>;
  /** Takes a name with the prefix. */
  readonly isHeld: (name: string) => MaybePromise<boolean>;
  /** Reads a service of any owner, and notes that a name of the tenant is in use. */
  readonly service: CatalogReader["service"];
  /** This datacenter. */
  readonly home: string;
}

function tenantCatalog(
  all: CatalogReader,
  { tenant, tenancy, visible, isHeld, service, home }: Scope,
): CatalogReader {
  const { tenants } = tenancy;
  const isVisible = (owner: string | undefined) => owner === undefined || owner === tenant;
  const own = (name: string) => nameInTenant(tenant, name).toLowerCase();
  /** The servers record a name only shortly after its first instance. */
  const isTaken = async (name: string) =>
    Boolean((await all.service(own(name), home))?.length) || (await isHeld(own(name)));
  /** Returns the tenant's entry if `exists` accepts it or the name is taken, and otherwise the operator's. */
  const ownFirst = async <T>(
    name: string,
    read: (name: string) => MaybePromise<T>,
    exists: (found: T) => unknown,
  ): Promise<T> => {
    const found = await read(own(name));
    const isOwn = tenancy.ofName(name) !== undefined || exists(found) || (await isTaken(name));
    return isOwn ? found : await read(name);
  };
  const linked = (federation: FederatedCatalog): FederatedCatalog => ({
    ...federation,
    service: (name, datacenter) =>
      ownFirst(
        name,
        (each) => federation.service(each, datacenter),
        ({ found }) => found.length,
      ),
    lastPolicy(name) {
      const policy = federation.lastPolicy(own(name));
      if (policy !== undefined || tenancy.ofName(name) !== undefined) return policy;
      // The lookup of the service came first, so the answer is known unless the server was lost meanwhile.
      const held = isHeld(own(name));
      if (held instanceof Promise) held.catch(() => undefined);
      return held === false ? federation.lastPolicy(name) : undefined;
    },
  });
  return {
    federation: all.federation && linked(all.federation),
    service: (name, datacenter) =>
      ownFirst(
        name,
        (each) => service(each, datacenter),
        (found) => found?.length,
      ),
    serviceAddresses: (name, datacenter) =>
      ownFirst(
        name,
        (each) => all.serviceAddresses(each, datacenter),
        (found) => found.length,
      ),
    async query(name, datacenter) {
      const dependsOn: string[] = [];
      const takes = (service: string) => {
        dependsOn.push(changeKey({ kind: "service", name: own(service) }));
        return isTaken(service);
      };
      const ownerOf = ({ service }: QueryAnswer) => tenancy.ofName(service);
      // A template of the operator can answer for the tenant's name too, with any service.
      let found = await all.query(own(name), datacenter);
      const isOwn =
        tenancy.ofName(name) !== undefined ||
        (found &&
          ownerOf(found) === tenant &&
          (found.instances.length > 0 || (await takes(found.service)))) ||
        (found && ownerOf(found) === undefined && found.instances.length > 0);
      if (!isOwn) found = await all.query(name, datacenter);
      if (!found || !isVisible(ownerOf(found))) return undefined;
      const asked = ownerOf(found) === undefined ? [name, found.askedService ?? name] : [];
      for (const service of new Set(asked))
        if (await takes(service)) return { ...found, instances: [], dependsOn };
      return { ...found, dependsOn };
    },
    container: (name, network, ...rest) =>
      visible.has(network.toLowerCase()) ? all.container(name, network, ...rest) : [],
    async reverse(ip) {
      const network = tenancy.networkAt(ip);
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
function tenantContainers(all: ContainerDirectory, { tenancy, visible }: Scope): ContainerDirectory {
  const sees = (network = "") => visible.has(network.toLowerCase());
  return {
    holders: async (name, network) => (sees(network) ? all.holders(name, network) : []),
    stableAddresses: async (name, network, client) =>
      (sees(network) && (await all.stableAddresses?.(name, network, client))) || [],
    hostOf: (ip) => all.hostOf(ip),
    isInUse: async (ip, hasOwner) => sees(tenancy.networkAt(ip)) && all.isInUse(ip, hasOwner),
    whileStarting: (name, networks, ...more) => all.whileStarting(name, networks.filter(sees), ...more),
    localStarts: (network) => all.localStarts(network),
  };
}

/** Adds the tenant's own entries to the sources of an answer, because one that appears hides the operator's. */
function sourcesOfTenant(sources: readonly string[], tenant: string): readonly string[] {
  const own = sources.flatMap((source) => {
    const [, kind, name] =
      /^(service|service-address|query|remote\/[^/]+\/service)\/(.*)$/s.exec(source) ?? [];
    if (name === undefined) return [];
    const inTenant = nameInTenant(tenant, name);
    return [kind, "service", "held"].map((each) => `${each}/${inTenant}`);
  });
  return [...new Set([...sources, ...own])];
}
