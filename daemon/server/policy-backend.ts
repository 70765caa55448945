/** The backend of the API's routes for network policies. Runs on servers. */
import type { PolicyBackend } from "../../api/index.ts";
import type { PoolAuthority } from "../../ipam/index.ts";
import { assertNetworksExist, policyOf } from "../../policy/index.ts";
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
      assertNetworksExist(policies, await pools.networks());
      assertFabricOffers(registry, "apply policies", { policies: policies.map(policyOf) });
      await writer.put(policies);
    },
    removePolicy: (network, name) => writer.delete(network, name),
  };
}
