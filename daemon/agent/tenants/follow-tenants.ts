/**
 * Applies a change of the tenants to what the API has registered for them. A service ends with its tenant or its pool, and
 * its checks reach the current pools, because a former pool may pass to another tenant.
 */
import { isFabricError } from "../../../base/errors/index.ts";
import type { Tenancy } from "../../../base/tenancy/index.ts";
import { type AgentState, assertPlacement, poolFix, tenantMeta } from "../../../registry/index.ts";
import type { Log } from "../../process/log.ts";

export async function followTenants(
  state: AgentState,
  tenancy: () => Tenancy,
  log: Pick<Log, "warn">,
): Promise<void> {
  for (const { id } of state.services()) {
    const service = state.service(id);
    if (!service?.meta[tenantMeta.record]) continue;
    try {
      assertPlacement(service, tenancy());
    } catch (error) {
      if (!isFabricError(error)) throw error;
      log.warn({ service: id, reason: error.summary }, "deregistering the service of a tenant");
      await state.deregisterService(id);
    }
  }
  for (const { record } of state.checks()) {
    const definition = state.check(record.id)?.definition;
    if (!definition?.allowed?.ranges) continue;
    const tenant = tenancy().ofName(record.serviceName) ?? "";
    const ranges = tenancy().poolsOf(tenant);
    if (ranges.join() === definition.allowed.ranges.join()) continue;
    const allowed = { targets: [], ranges, fix: poolFix(tenant, tenancy()) };
    await state.registerCheck({ ...definition, allowed }, record.serviceId);
  }
}
