/**
 * Writes and deletes network policies. Each has a key of its own, so that nodes receive only those that changed. All
 * writes of one call take effect together (policy-change.ts).
 */

import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import {
  assertNotOfCluster,
  type KubernetesPolicy,
  namesakeScope,
  plainPolicy,
  policyBytesMax,
  sizeMistake,
} from "../../policy/index.ts";
import type { Store } from "../../store/index.ts";
import { networkPolicyKey } from "../keys.ts";
import { applied } from "../own-write.ts";
import type { RegistryReads } from "../reads.ts";
import { writeQueue } from "../write-queue.ts";
import { encodeNetworkPolicy } from "./network-policy-codec.ts";
import { assertOwnerLimits } from "./owner-limits.ts";
import {
  finishPolicyChange,
  type PolicyChange,
  type PolicyWrite,
  writePolicyChange,
} from "./policy-change.ts";

/** Network policies. */
export const networkPoliciesMax = 5000;
/** Network policy as JSON, which is enough for 20,000 address ranges. */
export const networkPolicyBytesMax = policyBytesMax;

/** @throws POLICY_INVALID */
export function assertPolicySize(plain: KubernetesPolicy): void {
  const mistake = sizeMistake(plain);
  const { namespace, name } = plain.metadata;
  if (mistake) throw new FabricError("POLICY_INVALID", `apply policy ${namespace}/${name}: it ${mistake}`);
}

/** `total` is the number of the networks' policies after a change. @throws POLICY_LIMIT */
export function assertPolicyCount(total: number): void {
  if (total > networkPoliciesMax)
    throw new FabricError(
      "POLICY_LIMIT",
      `apply policies: there would be ${total}, the maximum is ${networkPoliciesMax}; remove some, or combine their rules`,
      { details: { limit: "networkPoliciesMax", max: networkPoliciesMax } },
    );
}

export interface NetworkPolicyWriterOptions {
  readonly store: Store;
  readonly registry: RegistryReads;
  readonly clock: Clock;
}

/** Label changes and deletions to apply in the same change as the policies. */
export interface AlongWith extends Pick<PolicyChange, "labels"> {
  readonly remove?: readonly KubernetesPolicy[];
  /** The policies were stored before, so the limits of their owners do not apply. */
  readonly isRestore?: boolean;
}

export class NetworkPolicyWriter {
  readonly #options: NetworkPolicyWriterOptions;
  /** One call at a time, so that each counts the policies of the previous one. */
  readonly #puts = writeQueue();

  constructor(options: NetworkPolicyWriterOptions) {
    this.#options = options;
  }

  /** Creates or replaces the policies. @throws POLICY_LIMIT, POLICY_INVALID before anything is written */
  put(policies: readonly KubernetesPolicy[], along: AlongWith = {}): Promise<void> {
    return this.#puts.run("network policies", () => this.#put(policies, along));
  }

  async #put(policies: readonly KubernetesPolicy[], along: AlongWith): Promise<void> {
    const { remove = [], labels = {}, isRestore } = along;
    const { store, registry, clock } = this.#options;
    const plain = policies.map((policy) => plainPolicy(policy));
    for (const policy of plain) assertPolicySize(policy);
    const writes = plain.map(
      (policy): PolicyWrite => ({ op: "put", key: keyOf(policy), value: encodeNetworkPolicy(policy) }),
    );
    const known = registry.networkPolicies().filter(({ origin }) => !origin);
    const all = new Map([...known, ...plain].map((policy) => [keyOf(policy), policy]));
    for (const key of remove.map(keyOf)) {
      all.delete(key);
      writes.push({ op: "delete", key });
    }
    assertPolicyCount(all.size);
    const ownerOf = ({ metadata }: KubernetesPolicy) => registry.tenancy.ofNetwork(metadata.namespace);
    const before = Map.groupBy(known, ownerOf);
    const after = Map.groupBy(all.values(), ownerOf);
    for (const owner of new Set(isRestore ? [] : plain.map(ownerOf)))
      assertOwnerLimits(owner, before.get(owner) ?? [], after.get(owner) ?? []);
    await applied(registry, clock, await writePolicyChange(store, { writes, labels }));
  }

  /** @throws POLICY_NOT_FOUND, POLICY_READ_ONLY */
  async delete(network: string, name: string): Promise<void> {
    const { store, registry, clock } = this.#options;
    assertNotOfCluster("remove", network, name);
    const key = networkPolicyKey(network, name);
    await finishPolicyChange(store);
    if ((await store.range(key, { limit: 1, keysOnly: true })).items[0]?.key === key)
      return applied(registry, clock, await writePolicyChange(store, { writes: [{ op: "delete", key }] }));
    assertNotOfCluster("remove", namesakeScope(registry.networkPolicies(), network, name) ?? network, name);
    throw new FabricError(
      "POLICY_NOT_FOUND",
      `remove policy ${JSON.stringify(name)}: network ${JSON.stringify(network)} has no such policy; \`heddle policy ls\` lists them`,
    );
  }
}

function keyOf({ metadata: { name, namespace = "" } }: KubernetesPolicy): string {
  return networkPolicyKey(namespace, name);
}
