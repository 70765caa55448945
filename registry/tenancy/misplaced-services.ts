/**
 * Keeps the clients of the catalog's routes from giving a tenant's container to the service of another owner. Unlike an agent,
 * a server does not correct such a registration, because nobody would follow the container afterwards. Pure.
 */
import { isIp, parseIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { isInternal } from "../internal-records.ts";
import type { ServiceRecord } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import type { TxnOperation } from "../txn/txn-model.ts";
import { assertServiceOfTenant, tenantAt } from "./tenant-services.ts";

/** Nodes list the published ports of tenants in the tags of these records (features/tenants/agent/openings.ts). */
const openingsService = "openings.tenants";

/** @throws TENANT_BOUNDARY */
export function assertNotMisplaced(registry: RegistryReads, operations: readonly TxnOperation[]): void {
  const { tenancy } = registry;
  if (tenancy.isEmpty) return;
  for (const operation of operations) {
    if (operation.kind !== "service" || (operation.verb !== "set" && operation.verb !== "cas")) continue;
    const service = operation.record;
    const tenant = tenantAt(service, tenancy);
    if (tenant !== undefined) assertServiceOfTenant(service, tenant, tenancy);
    const written = operations.flatMap((each) =>
      each.kind === "node" && each.record.name === service.node ? each.record : [],
    );
    const address = service.address || (written.at(-1) ?? registry.node(service.node))?.address || "";
    if (isIp(address)) assertNoPublishedPort(registry, service, parseIp(address));
  }
}

function assertNoPublishedPort(registry: RegistryReads, service: ServiceRecord, host: string): void {
  const ports = [service, ...(service.ports ?? [])].map(({ port }) => String(port));
  for (const { node, service: openings } of registry.service(openingsService)) {
    if (!isInternal(openings) || ![node.address, ...(node.fabric?.underlay ?? [])].some((ip) => ip === host))
      continue;
    for (const tag of openings.tags) {
      const [protocol, hostPort = "", ip = "", port, hostIp = host] = tag.split(" ");
      const tenant = registry.tenancy.ofAddress(ip);
      const isSameFamily = ip.includes(":") === host.includes(":");
      if (tenant === undefined || port === undefined || hostIp !== host || !isSameFamily) continue;
      if (protocol !== "tcp" || !ports.includes(hostPort)) continue;
      throw new FabricError(
        "TENANT_BOUNDARY",
        `register service ${JSON.stringify(service.name)}: port ${hostPort} of ${host} leads to the container of a tenant`,
        {
          fix: "register it at that node's agent, or with the tenant's prefix at the container's own address",
        },
      );
    }
  }
}
