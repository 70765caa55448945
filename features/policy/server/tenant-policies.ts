/** The policies as a tenant reads and changes them: those of its networks, within its quota. */
import { FabricError } from "../../../base/errors/index.ts";
import { assertQuota, type TenantRecord, type TenantView } from "../../../base/tenancy/index.ts";
import { assertPolicyOfTenant, type KubernetesPolicy, plainPolicy } from "../../../policy/index.ts";
import type { RegistryWrites } from "../../../registry/index.ts";

/** What the routes do with policies. stored-policies.ts describes each method. */
export interface PolicyRequests {
  policies(): Promise<readonly KubernetesPolicy[]>;
  applyPolicies(put: readonly KubernetesPolicy[]): Promise<void>;
  removePolicy(network: string, name: string): Promise<void>;
  removePolicies(keys: readonly string[]): Promise<void>;
  removeClusterPolicies(cluster: string): Promise<void>;
}

export function tenantPolicies(
  stored: PolicyRequests,
  networks: TenantView,
  tenant: TenantRecord,
  writer: Pick<RegistryWrites, "withinQuotas">,
): PolicyRequests {
  const keyOf = ({ metadata }: KubernetesPolicy) => `${metadata.namespace}/${metadata.name}`;
  const policies = async () =>
    (await stored.policies()).filter(({ metadata }) => networks.owns(metadata.namespace));
  const notFound = (network: string, name: string) =>
    new FabricError(
      "POLICY_NOT_FOUND",
      `remove policy ${JSON.stringify(name)}: network ${JSON.stringify(network)} has no such policy; \`heddle policy ls\` lists them`,
    );
  return {
    policies,
    async applyPolicies(given) {
      const put = given.map((policy) => plainPolicy(policy, tenant.name));
      for (const policy of put) assertPolicyOfTenant(policy, networks);
      await writer.withinQuotas({ tenant: tenant.name, policies: put.length }, async () => {
        const before = await policies();
        const { size } = new Set([...before, ...put].map(keyOf));
        if (size > before.length) assertQuota("apply policies", tenant, "policies", size);
        await stored.applyPolicies(put);
      });
    },
    async removePolicy(given, name) {
      const network = given || tenant.name;
      if (!networks.owns(network)) throw notFound(network, name);
      await stored.removePolicy(network, name);
    },
    removePolicies: (keys) => stored.removePolicies(keys.filter((key) => networks.ownsPolicy(key))),
    removeClusterPolicies: (cluster) => Promise.reject(notFound(cluster, "*")),
  };
}
