/** Decides whether linked datacenters may read a service. Pure. */
import type { Tenancy } from "../../base/tenancy/index.ts";
import { serverService } from "../../registry/index.ts";

/**
 * `*` stands for the operator's services. The servers are exported only by name, as in Consul's peering. So are the services of
 * tenants, because the other datacenter may not know the tenant, and would show them to everybody. The export of a lost tenant
 * may be a predecessor's.
 */
export function isExported(name: string, exported: ReadonlySet<string>, tenancy: Tenancy): boolean {
  if (tenancy.lost.includes(tenancy.ofName(name) ?? "")) return false;
  return (
    exported.has(name) || (exported.has("*") && name !== serverService && tenancy.ofName(name) === undefined)
  );
}
