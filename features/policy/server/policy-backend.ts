/** The backend of the API's routes for network policies. Runs on servers. */
import type { PolicyBackend } from "../../../api/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { whenGroupsReported } from "../../../control/index.ts";
import { assertFabricOffers } from "../../../daemon/server/index.ts";
import { ipamKeys, type PoolAuthority } from "../../../ipam/index.ts";
import { assertNetworksExist, policyOf } from "../../../policy/index.ts";
import { loadClusterPolicyWriter, NetworkPolicyWriter, type RegistryReads } from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";

export interface PolicyBackendOptions {
  readonly store: Store;
  readonly registry: RegistryReads;
  readonly pools: Pick<PoolAuthority, "networks">;
  readonly clock: Clock;
  /** The Kubernetes clusters whose policies the servers copy. */
  readonly clusters: readonly { readonly name: string }[] | undefined;
}

export function policyBackend({
  store,
  registry,
  pools,
  clock,
  clusters,
}: PolicyBackendOptions): PolicyBackend {
  const writer = new NetworkPolicyWriter({ store, registry, clock });
  const changePolicies: PolicyBackend["changePolicies"] = async ({ put, remove, labels }) => {
    assertNetworksExist(put, await pools.networks(), registry.networkPolicies());
    assertFabricOffers(registry, "apply policies", { policies: put.map(policyOf) });
    const byKey = [...labels].map(([network, own]) => [ipamKeys.network(network), own] as const);
    await writer.put(put, { remove, labels: Object.fromEntries(byKey) });
    await whenGroupsReported(registry, clock);
  };
  return {
    async policies() {
      await registry.barrier();
      return registry.networkPolicies();
    },
    applyPolicies: (put) => changePolicies({ put, remove: [], labels: new Map() }),
    changePolicies,
    removePolicy: (network, name) => writer.delete(network, name),
    async removeClusterPolicies(cluster) {
      const action = `remove the policies of cluster ${JSON.stringify(cluster)}`;
      if (clusters?.some(({ name }) => name === cluster))
        throw new FabricError(
          "POLICY_READ_ONLY",
          `${action}: servers still copy them; use kubectl, or remove --kubernetes ${cluster} from the servers first`,
          { details: { cluster } },
        );
      if (!(await new (await loadClusterPolicyWriter())({ store, cluster }).remove()))
        throw new FabricError(
          "POLICY_NOT_FOUND",
          `${action}: there are none; \`heddle policy ls\` lists all policies`,
        );
    },
  };
}
