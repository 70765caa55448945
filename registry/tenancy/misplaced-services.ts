/**
 * Keeps the clients of the catalog's routes from giving a tenant's container to the service of another owner. Unlike an agent,
 * a server does not correct such a registration, because nobody would follow the container afterwards. Pure.
 */
import { isIp, parseIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type { ServiceRecord } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import type { TxnOperation } from "../txn/txn-model.ts";
import { tenantOpenings } from "./openings.ts";
import { assertServiceOfTenant, tenantAt } from "./tenant-services.ts";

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
  const ports = [service, ...(service.ports ?? [])].map(({ port }) => port);
  const atHost = [...registry.service(tenantOpenings.service)].filter(({ node }) =>
    [node.address, ...(node.fabric?.underlay ?? [])].some((ip) => ip === host),
  );
  for (const openings of tenantOpenings.read(atHost).values()) {
    for (const { protocol, hostPort, ip, hostIp = host } of openings.ports) {
      const isSameFamily = ip.includes(":") === host.includes(":");
      if (registry.tenancy.ofAddress(ip) === undefined || hostIp !== host || !isSameFamily) continue;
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
