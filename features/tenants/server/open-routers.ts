/** Removes the services whose tags for Traefik the servers refuse from this level on. Their agents then report them. */
import type { Migration } from "../../../daemon/server/index.ts";
import { loadRouteFaultOf, type RegistryReads, type RegistryWrites } from "../../../registry/index.ts";

interface Catalog {
  readonly registry: RegistryReads;
  readonly writer: Pick<RegistryWrites, "deregisterService">;
}

export function closeOpenRouters({ registry, writer }: Catalog): Migration {
  const refused = async () => {
    const routeFaultOf = await loadRouteFaultOf();
    await registry.barrier();
    return [...registry.serviceNames().keys()].flatMap((name) => {
      const tenant = registry.tenancy.tenants.get(registry.tenancy.ofName(name) ?? "");
      return registry.service(name).flatMap(({ service }) => {
        const fault = routeFaultOf(registry, tenant, service);
        return fault ? { service, ...fault } : [];
      });
    });
  };
  return {
    plan: async () => [
      ...new Set(
        (await refused()).map(
          ({ service, summary, fix }) =>
            `Remove the service ${service.name}, because ${summary}. To keep it, first ${fix}.`,
        ),
      ),
    ],
    async apply() {
      for (const { service } of await refused()) await writer.deregisterService(service.node, service.id);
    },
  };
}
