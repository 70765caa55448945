/** Checks that a request changes a policy of an existing network, and not one that Kubernetes owns. */
import { FabricError } from "../base/errors/index.ts";
import { shellOperands, shellWord } from "../base/text/index.ts";
import type { KubernetesPolicy } from "./kubernetes-form.ts";
import type { LabelledNetwork } from "./network-policy.ts";
import { parseScope } from "./pod.ts";
import { defaultPolicyNetwork } from "./policy-of.ts";
import type { ListedPolicy } from "./stored-policy.ts";

/** Refuses to change a policy that Kubernetes owns. @throws POLICY_READ_ONLY */
export function assertNotOfCluster(action: "apply" | "remove", scope: string, name: string): void {
  const origin = parseScope(scope);
  if (!origin) return;
  const { cluster, namespace } = origin;
  const command = `kubectl --namespace ${shellWord(namespace)} ${action === "apply" ? "edit" : "delete"} networkpolicy ${shellOperands(name)}`;
  throw new FabricError(
    "POLICY_READ_ONLY",
    `${action} policy ${scope}/${name}: it belongs to Kubernetes cluster ${cluster}; run \`${command}\` there`,
    { details: { cluster, namespace } },
  );
}

/** A misspelt network would leave open what the policy closes. @throws IPAM_NETWORK_NOT_FOUND, POLICY_READ_ONLY */
export function assertNetworksExist(
  policies: readonly KubernetesPolicy[],
  networks: readonly LabelledNetwork[],
  listed: readonly ListedPolicy[] = [],
): void {
  const names = new Set(networks.map(({ name }) => name));
  for (const { metadata } of policies) {
    const network = metadata.namespace || defaultPolicyNetwork;
    if (names.has(network)) continue;
    assertNotOfCluster("apply", namesakeScope(listed, network, metadata.name) ?? network, metadata.name);
    throw new FabricError(
      "IPAM_NETWORK_NOT_FOUND",
      `apply policy "${metadata.name}": there is no network "${network}", its namespace; correct it, or create the network first`,
      { details: { network } },
    );
  }
}

/** Returns the scope of a policy in Kubernetes that has this namespace and name. An operator may have meant that one. */
export function namesakeScope(
  listed: readonly ListedPolicy[],
  namespace: string,
  name: string,
): string | undefined {
  return listed.find(({ origin, metadata }) => origin?.namespace === namespace && metadata.name === name)
    ?.metadata.namespace;
}
