/**
 * A tenant's containers write `db` for its `physics-db`, but a prepared query takes every name as it is. A tenant's query for `db`
 * would therefore lead to the operator's service. Pure.
 */
import { FabricError } from "../../base/errors/index.ts";
import { nameInTenant, type TenantNames, tenantOfName } from "../../base/tenancy/index.ts";
import type { QueryRecord } from "../model.ts";

/** These variables of a template begin with the query's own name. */
const ownName = /^\$\{\s*name\.(?:full|prefix)\s*\}/;

/** @throws TENANT_BOUNDARY */
export function assertQueryStaysInTenant(query: Omit<QueryRecord, "id">, tenants: TenantNames): void {
  const tenant = tenantOfName(query.name, tenants);
  if (tenant === undefined) return;
  for (const service of [query.service, ...query.failoverTargets.flatMap((target) => target.service || [])]) {
    if (tenantOfName(service, tenants) === tenant || (query.template && ownName.test(service))) continue;
    throw new FabricError(
      "TENANT_BOUNDARY",
      `write query ${JSON.stringify(query.name)}: ${JSON.stringify(service)} is no service of tenant ${tenant}`,
      { fix: `write the name with its prefix, as ${JSON.stringify(nameInTenant(tenant, service))}` },
    );
  }
}
