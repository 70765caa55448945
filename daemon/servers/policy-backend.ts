/** The backend of the API's routes for network policies. Runs on servers. */
import type { PolicyBackend } from "../../api/index.ts";
import { FabricError } from "../../errors/index.ts";
import type { PoolAuthority } from "../../ipam/index.ts";
import { policyOf } from "../../policy/index.ts";
import type { NetworkPolicyWriter, RegistryReads } from "../../registry/index.ts";
import { assertFabricOffers } from "./releases.ts";

export function policyBackend(
  writer: NetworkPolicyWriter,
  registry: RegistryReads,
  pools: Pick<PoolAuthority, "networks">,
): PolicyBackend {
  return {
    async policies() {
      await registry.barrier();
      return registry.networkPolicies();
    },
    async applyPolicies(policies) {
      // A misspelt network would leave open what the policy closes.
      const networks = new Set((await pools.networks()).map(({ name }) => name));
      for (const { metadata } of policies) {
        const { name, namespace = "default" } = metadata;
        if (networks.has(namespace)) continue;
        throw new FabricError(
          "IPAM_NETWORK_NOT_FOUND",
          `apply policy "${name}": there is no network "${namespace}", its namespace; correct it, or create the network first`,
          { details: { network: namespace } },
        );
      }
      assertFabricOffers(registry, "apply policies", { policies: policies.map(policyOf) });
      await writer.put(policies);
    },
    removePolicy: (network, name) => writer.delete(network, name),
  };
}
