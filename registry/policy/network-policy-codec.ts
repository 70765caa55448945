/** The stored form of a network policy: the JSON of its Kubernetes form. */
import { type KubernetesPolicy, policyShape } from "../../policy/index.ts";

export interface NetworkPolicyEntry {
  readonly policy: KubernetesPolicy;
  readonly modifyIndex: number;
}

export function encodeNetworkPolicy(policy: KubernetesPolicy): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(policy));
}

/** Undefined for a damaged record, and for one of a later release with fields that this one does not know. */
export function decodeNetworkPolicy(value: Uint8Array): KubernetesPolicy | undefined {
  try {
    return policyShape.safeParse(JSON.parse(new TextDecoder().decode(value))).data;
  } catch {
    return undefined;
  }
}
