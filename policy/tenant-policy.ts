/**
 * Checks a policy that a tenant writes. Its selectors must exclude hidden networks by their own text, so that neither the
 * verdict nor the meaning of the policy depends on networks that the tenant cannot see. Pure.
 */
import { FabricError } from "../base/errors/index.ts";
import { type TenantView, tenantLabel } from "../base/tenancy/index.ts";
import type { KubernetesPolicy } from "./kubernetes-form.ts";
import { networkNameLabel, type PolicyPeer } from "./network-policy.ts";
import { isSelectorPeer, selectsNodes } from "./peer-group.ts";
import { policyOf } from "./policy-of.ts";

/** The policy has its namespace already. @throws IPAM_NETWORK_NOT_FOUND, POLICY_INVALID */
export function assertPolicyOfTenant(policy: KubernetesPolicy, networks: TenantView): void {
  const { tenant } = networks;
  const { name, network, ingress = [], egress = [] } = policyOf(policy);
  if (!networks.owns(network))
    throw new FabricError(
      "IPAM_NETWORK_NOT_FOUND",
      `apply policy "${name}": tenant ${tenant} has no network "${network}", its namespace; omit it, or see \`heddle network ls\``,
      { details: { network } },
    );
  if ([...ingress, ...egress].every(({ peers }) => peers.every((peer) => isVisible(peer, networks)))) return;
  throw new FabricError(
    "POLICY_INVALID",
    `apply policy "${name}": a namespaceSelector reaches beyond the networks of \`heddle network ls\`; add the label ${tenantLabel}: ${tenant}, or name them with ${networkNameLabel}`,
  );
}

function isVisible(peer: PolicyPeer, networks: TenantView): boolean {
  if (!isSelectorPeer(peer)) return true;
  if (peer.kind === "pods") return false;
  if (!peer.networks || selectsNodes(peer)) return true;
  return peer.networks.some(
    ({ key, operator, values }) =>
      operator === "In" &&
      values.every((value) =>
        key === tenantLabel ? value === networks.tenant : key === networkNameLabel && networks.sees(value),
      ),
  );
}

/** Whether the policy selects the networks of this tenant by its label or by their names, so that it would admit a new tenant. */
export function namesTenant(policy: KubernetesPolicy, tenant: string): boolean {
  const { ingress = [], egress = [] } = policyOf(policy);
  const isOfTenant = (key: string, value: string) =>
    key === tenantLabel ? value === tenant : key === networkNameLabel && `${value}-`.startsWith(`${tenant}-`);
  return [...ingress, ...egress]
    .flatMap(({ peers }) => peers)
    .flatMap((peer) => (isSelectorPeer(peer) && peer.kind !== "pods" ? (peer.networks ?? []) : []))
    .some(({ key, operator, values }) => operator === "In" && values.some((value) => isOfTenant(key, value)));
}
