/**
 * Finds the tenants that a member of a set concerns. Pure.
 *
 * A set of the operator refers to keys and networks by name, and the servers write its members for whichever tenant has that
 * name. So `heddle tenant add` and a restore must look into the sets, or a successor gets what was meant for its predecessor.
 */
import { type TenantNames, tenantOfKey, tenantOfName } from "../../base/tenancy/index.ts";

/** The stored form of a member. That of a backup may lack any field of `spec`. */
export interface DeclaredMember {
  readonly section: string;
  readonly name: string;
  readonly spec?: unknown;
}

/** Returns one owner per name that the member has or refers to, in a fixed order. The operator is undefined. */
export function tenantsOfMember(
  { section, name, spec }: DeclaredMember,
  tenants: TenantNames,
  ofNetwork: (network: string) => string | undefined,
): readonly (string | undefined)[] {
  const fields = Object(spec);
  const ofNetworks = (networks: unknown) =>
    [networks].flat().flatMap((network) => (typeof network === "string" ? [ofNetwork(network)] : []));
  switch (section) {
    case "tenants":
      return [tenants.has(name) ? name : undefined];
    case "networks":
      return [ofNetwork(name)];
    case "policies":
      return ofNetworks(fields.metadata?.namespace);
    case "peers":
      return ofNetworks(fields.network);
    case "routes":
      return ofNetworks(fields.networks);
    case "keys":
      return [tenantOfKey(String(name), tenants)];
    case "services":
    case "queries":
    case "exports":
      return [tenantOfName(String(fields.name ?? ""), tenants)];
    default:
      return [];
  }
}
