/** The stored form of a network policy: the JSON of its Kubernetes form, as policy/stored-policy.ts describes it. */
import { type ListedPolicy, readStoredPolicy, storedPolicy } from "../../policy/index.ts";
import { encodeRecord } from "../../store/index.ts";

export interface NetworkPolicyEntry {
  readonly policy: ListedPolicy;
  readonly modifyIndex: number;
}

export function encodeNetworkPolicy(policy: ListedPolicy): Uint8Array {
  return encodeRecord(storedPolicy(policy));
}

/** Undefined for a damaged record, and for one of a later release with fields that this one does not know. */
export function decodeNetworkPolicy(value: Uint8Array): ListedPolicy | undefined {
  try {
    return readStoredPolicy(JSON.parse(new TextDecoder().decode(value)));
  } catch {
    return undefined;
  }
}
