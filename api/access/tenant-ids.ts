/**
 * The IDs of services and checks that a token may name in a fabric with tenants. All clients of a node share one space of
 * IDs, so the answer to a tenant depends on the ID's prefix, and not on whether somebody else uses it.
 */
import { FabricError } from "../../base/errors/index.ts";
import { nameInTenant, type Tenancy } from "../../base/tenancy/index.ts";
import type { Rights } from "../../registry/index.ts";

/** Whether the entries of this service must seem absent. "" stands for a check of the node. */
export function isAbsentFor(rights: Rights, service: string): boolean {
  if (service === "") return false;
  return rights.tenant === undefined
    ? rights.hides("service", service)
    : !rights.allows("service", service, "read");
}

/** @param holder the service of the entry that has this ID @throws REGISTRY_PERMISSION_DENIED */
export function assertIdOfTenant(
  rights: Rights,
  tenancy: Tenancy,
  id: string,
  holder: string | undefined,
): void {
  if (!rights.isConfined || (holder !== undefined && !isAbsentFor(rights, holder))) return;
  const { tenant } = rights;
  const isOwn = tenancy.ofId(id) === tenant;
  if (isOwn && holder === undefined) return;
  const advice =
    tenant === undefined || isOwn
      ? "choose another ID"
      : `tenant ${tenant} uses IDs that begin with "${tenant}-", such as ${JSON.stringify(nameInTenant(tenant, id))}`;
  throw new FabricError(
    "REGISTRY_PERMISSION_DENIED",
    `Permission denied: the token lacks permission 'service:write' on the ID ${JSON.stringify(id)}; ${advice}`,
  );
}
