/**
 * Tells to which tenant something belongs. A tenant `T` owns the networks with its label, the keys below `T/`, and the
 * services, queries, events, sets and peers whose names begin with `T-`. Its name has no hyphen, so no name has two owners.
 */

/** The label of a tenant's networks. Policies select a tenant by it. */
export const tenantLabel = "heddle.io/tenant";

export const tenantNameGrammar = /^[a-z][a-z0-9]{0,30}$/;

/** The tenants of a fabric, by name. */
export type TenantNames = Pick<ReadonlySet<string>, "has" | "size" | "keys">;

/** The generation of a new network. Releases before 0.9.0 begin at 0, and every release adds 1 per change. */
export const firstGeneration = 1_000_000;

/** A stored network, or the definition of a new one, which has only labels. */
export interface OwnedNetwork {
  readonly labels?: Readonly<Record<string, string>>;
  readonly createdAtMs?: number;
  readonly generation?: number;
}

/** In a network that a release before 0.9.0 has created, the label is an ordinary one. */
export function tenantOfNetwork(network: OwnedNetwork | undefined): string | undefined {
  const isEarlier = network?.createdAtMs && (network.generation ?? 0) < firstGeneration;
  return isEarlier ? undefined : network?.labels?.[tenantLabel];
}

/** Returns the owner of a service, query, event, set or peer. Like DNS, it ignores case. */
export function tenantOfName(name: string, tenants: TenantNames): string | undefined {
  return among(tenants, name.slice(0, Math.max(0, name.indexOf("-"))).toLowerCase());
}

/** Returns the tenant whose networks can have this name. Only the label tells whether the network is the tenant's. */
export function tenantOfNetworkName(network: string, tenants: TenantNames): string | undefined {
  return tenantOfName(`${network}-`, tenants);
}

export function tenantOfKey(key: string, tenants: TenantNames): string | undefined {
  return among(tenants, key.slice(0, Math.max(0, key.indexOf("/"))));
}

/** Returns the name with the tenant's prefix, unless it has that prefix. */
export function nameInTenant(tenant: string, name: string): string {
  return name.toLowerCase().startsWith(`${tenant}-`) ? name : `${tenant}-${name}`;
}

function among(tenants: TenantNames, name: string): string | undefined {
  return tenants.has(name) ? name : undefined;
}

/** The row of the table of ownership for the records and rules that only the operator has. */
export const fabricSettings =
  "the servers, links, BGP peers, routes, ACL policies, login methods, and the settings of the fabric";
