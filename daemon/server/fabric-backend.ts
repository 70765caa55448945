/** The backend of the API's routes for the address plan and the nodes. Runs on servers. */
import { type FabricBackend, nodeOf } from "../../api/index.ts";
import type { CertificateIssuer } from "../../control/index.ts";
import type { PoolAuthority } from "../../ipam/index.ts";
import { fabricNodeName, type RegistryReads, type RegistryWrites } from "../../registry/index.ts";
import { assertFabricOffers } from "./releases.ts";
import { assertNoServiceRange } from "./service-ranges.ts";

export function fabricBackend(
  pools: PoolAuthority,
  registry: RegistryReads,
  writer: RegistryWrites,
  issuer: Pick<CertificateIssuer, "forget">,
): FabricBackend {
  return {
    networks: () => pools.networks(),
    async createNetwork(spec) {
      assertNoServiceRange(spec, registry.serviceRanges);
      assertFabricOffers(registry, `create network "${spec.name}"`, { networks: [spec] });
      return pools.createNetwork(spec);
    },
    async labelNetwork(name, changes) {
      const labels = Object.fromEntries(
        Object.entries(changes).flatMap(([key, value]) => (value === null ? [] : [[key, value]])),
      );
      assertFabricOffers(registry, `label network "${name}"`, { networks: [{ labels }] });
      return pools.labelNetwork(name, changes);
    },
    deleteNetwork: (name, options) => pools.deleteNetwork(name, options),
    async poolUse(network) {
      if (network !== undefined) return pools.poolUse(network);
      const names = (await pools.networks()).map(({ name }) => name);
      return (await Promise.all(names.map((name) => pools.poolUse(name)))).flat();
    },
    nodes: async () => registry.nodes().map((node) => nodeOf(node, registry.isLive(node.name))),
    async forgetNode(nameOrId, options) {
      const name = fabricNodeName(registry, nameOrId);
      if (!(await pools.forgetNode(name, options))) return;
      await writer.removeNode(name);
      await issuer.forget(name);
    },
  };
}
