/** Removes the services of tenants whose tags for Traefik the servers refuse from this level on. Their agents then report them. */
import type { Migration } from "../../../daemon/server/index.ts";
import { loadOpenSettingOf, type RegistryReads, type RegistryWrites } from "../../../registry/index.ts";

interface Catalog {
  readonly registry: RegistryReads;
  readonly writer: Pick<RegistryWrites, "deregisterService">;
}

export function closeOpenRouters({ registry, writer }: Catalog): Migration {
  const refused = async () => {
    const openSettingOf = await loadOpenSettingOf();
    await registry.barrier();
    return [...registry.serviceNames().keys()].flatMap((name) => {
      const tenant = registry.tenancy.ofName(name);
      if (tenant === undefined) return [];
      return registry.service(name).flatMap(({ service }) => {
        const fault = openSettingOf(service, tenant, registry.tenancy);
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
