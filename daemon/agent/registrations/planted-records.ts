/** Removes what clients wrote into the place of internal records while an earlier release ran on this node. */
import { type AgentState, isInternal, reservedUse } from "../../../registry/index.ts";
import type { Log } from "../../process/log.ts";

export async function removePlantedRecords(state: AgentState, log: Log): Promise<void> {
  for (const service of state.services()) {
    const why = reservedUse(service);
    if (why === undefined) continue;
    log.warn({ service: service.id, address: service.address }, `deregistering a service: ${why}`);
    await state.deregisterService(service.id);
  }
  for (const { record } of state.checks()) {
    if (!isInternal(state.service(record.serviceId))) continue;
    log.warn({ check: record.id }, "deregistering a check of an internal record");
    await state.deregisterCheck(record.id);
  }
}
