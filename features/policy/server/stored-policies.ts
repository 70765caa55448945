/** The network policies in the store, as routes, sets and restores read and change them. */
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { knownTenant, TenantView } from "../../../base/tenancy/index.ts";
import { whenGroupsReported } from "../../../control/index.ts";
import type { PolicyChange } from "../../../daemon/server/index.ts";
import { ipamKeys, type PoolAuthority } from "../../../ipam/index.ts";
import {
  assertNetworksExist,
  assertNotOfCluster,
  isLargePolicy,
  type KubernetesPolicy,
  plainPolicy,
  policyRulesBytesMax,
} from "../../../policy/index.ts";
import {
  loadClusterPolicyWriter,
  NetworkPolicyWriter,
  type RegistryReads,
  type RegistryWrites,
  type Rights,
} from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";
import type { PolicyRequests } from "./tenant-policies.ts";

interface StoredPoliciesOptions {
  readonly store: Store;
  readonly registry: RegistryReads;
  readonly writer: Pick<RegistryWrites, "withinQuotas">;
  readonly pools: Pick<PoolAuthority, "networks">;
  readonly clock: Clock;
  readonly level: { readonly isRaised: boolean };
  /** The Kubernetes clusters whose policies the servers copy. */
  readonly clusters: readonly { readonly name: string }[] | undefined;
}

export type StoredPolicies = ReturnType<typeof storedPolicies>;

export function storedPolicies(options: StoredPoliciesOptions) {
  const all = allPolicies(options);
  return {
    ...all,
    /** Returns the policies that a token manages. @throws TENANT_NOT_FOUND */
    async of({ tenant }: Rights): Promise<PolicyRequests> {
      if (tenant === undefined) return all;
      const { tenantPolicies } = await import("./tenant-policies.ts");
      const networks = TenantView.among(await options.pools.networks(), tenant);
      return tenantPolicies(
        all,
        networks,
        knownTenant("use policies", tenant, options.registry.acl.tenants),
        options.writer,
      );
    },
  };
}

function allPolicies({ store, registry, pools, clock, level, clusters }: StoredPoliciesOptions) {
  const writer = new NetworkPolicyWriter({ store, registry, clock });
  /** Refuses a policy that agents of the previous release may get, and could not load. @throws POLICY_INVALID */
  const assertLoadable = (policy: KubernetesPolicy) => {
    const plain = plainPolicy(policy);
    if (level.isRaised || !isLargePolicy(plain)) return;
    throw new FabricError(
      "POLICY_INVALID",
      `apply policy ${plain.metadata.namespace}/${plain.metadata.name}: it has more than ${policyRulesBytesMax} bytes, which the previous release cannot load; split it, or run \`heddle upgrade finish\` first`,
    );
  };
  /** @throws IPAM_NETWORK_NOT_FOUND, POLICY_INVALID, POLICY_LIMIT, POLICY_READ_ONLY */
  const changePolicies = async ({ put, remove, labels }: PolicyChange, isRestore = false) => {
    for (const policy of put) assertLoadable(policy);
    assertNetworksExist(put, await pools.networks(), registry.networkPolicies());
    const byKey = [...labels].map(([network, own]) => [ipamKeys.network(network), own] as const);
    await writer.put(put, { remove, labels: Object.fromEntries(byKey), isRestore });
    const owners = new Set(
      [...put, ...remove].map(({ metadata }) => registry.tenancy.ofNetwork(metadata.namespace)),
    );
    const [tenant] = owners.size === 1 && labels.size === 0 ? owners : [];
    await whenGroupsReported(registry, clock, tenant);
  };
  return {
    /** Returns those of Kubernetes clusters, then those of networks; each sorted by scope and name. */
    async policies() {
      await registry.barrier();
      return registry.networkPolicies();
    },
    /** Creates or replaces policies. @throws as changePolicies */
    applyPolicies: (put: readonly KubernetesPolicy[]) =>
      changePolicies({ put, remove: [], labels: new Map() }),
    changePolicies,
    assertLoadable,
    /** @throws POLICY_NOT_FOUND, POLICY_READ_ONLY */
    removePolicy: (network: string, name: string) => writer.delete(network, name),
    /** Removes those of the policies, each `NETWORK/NAME`, that exist. @throws POLICY_READ_ONLY */
    async removePolicies(keys: readonly string[]) {
      for (const [network = "", name = ""] of keys.map((key) => key.split("/")))
        assertNotOfCluster("remove", network, name);
      await registry.barrier();
      const wanted = new Set(keys);
      const remove = registry
        .networkPolicies()
        .filter(({ metadata }) => wanted.has(`${metadata.namespace}/${metadata.name}`));
      if (remove.length > 0) await writer.put([], { remove });
    },
    /** Removes the copies from a cluster that has left the fabric. @throws POLICY_NOT_FOUND, POLICY_READ_ONLY */
    async removeClusterPolicies(cluster: string) {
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
