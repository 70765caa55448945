/**
 * Writes and deletes network policies. Each has a key of its own, so that nodes receive one change at a time. Several are
 * written in transactions of at most `writesPerTxnMax`; a repeated call completes an interrupted one.
 */

import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { count } from "../../base/text/index.ts";
import {
  assertNotOfCluster,
  type KubernetesPolicy,
  namesakeScope,
  plainPolicy,
  policyBytesMax,
} from "../../policy/index.ts";
import type { Store, Write } from "../../store/index.ts";
import { inTransactions } from "../catalog/catalog-writer.ts";
import { networkPolicyKey } from "../keys.ts";
import { applied } from "../own-write.ts";
import type { RegistryReads } from "../reads.ts";
import { transaction } from "../transaction.ts";
import { writeQueue } from "../write-queue.ts";
import { encodeNetworkPolicy } from "./network-policy-codec.ts";

/** Network policies. */
export const networkPoliciesMax = 5000;
/** Network policy as JSON. */
export const networkPolicyBytesMax = policyBytesMax;

/** @throws POLICY_INVALID */
export function assertPolicySize(plain: KubernetesPolicy): void {
  if (Buffer.byteLength(JSON.stringify(plain)) <= networkPolicyBytesMax) return;
  throw new FabricError(
    "POLICY_INVALID",
    `apply policy ${plain.metadata.namespace}/${plain.metadata.name}: it has more than ${networkPolicyBytesMax} bytes; split it into several policies`,
  );
}

export interface NetworkPolicyWriterOptions {
  readonly store: Store;
  readonly registry: RegistryReads;
  readonly clock: Clock;
}

export class NetworkPolicyWriter {
  readonly #options: NetworkPolicyWriterOptions;
  /** One call at a time, so that each counts the policies of the previous one. */
  readonly #puts = writeQueue();

  constructor(options: NetworkPolicyWriterOptions) {
    this.#options = options;
  }

  /** Creates or replaces the policies. @throws POLICY_LIMIT, POLICY_INVALID before anything is written */
  put(policies: readonly KubernetesPolicy[]): Promise<void> {
    return this.#puts.run("network policies", () => this.#put(policies));
  }

  async #put(policies: readonly KubernetesPolicy[]): Promise<void> {
    const { store, registry, clock } = this.#options;
    const writes = policies.map((policy): Write => {
      const plain = plainPolicy(policy);
      const { name, namespace = "" } = plain.metadata;
      const value = encodeNetworkPolicy(plain);
      assertPolicySize(plain);
      return { op: "put", key: networkPolicyKey(namespace, name), value };
    });
    const known = registry
      .networkPolicies()
      .filter(({ origin }) => !origin)
      .map(({ metadata: { name, namespace = "" } }) => networkPolicyKey(namespace, name));
    const all = new Set([...known, ...writes.map((write) => (write.op === "put" ? write.key : ""))]);
    if (all.size > networkPoliciesMax)
      throw new FabricError(
        "POLICY_LIMIT",
        `apply ${count(policies.length, "policy")}: there would be ${all.size}, the maximum is ${networkPoliciesMax}; remove some, or combine their rules`,
        { details: { limit: "networkPoliciesMax", max: networkPoliciesMax } },
      );
    let revision = 0;
    for (const part of inTransactions(writes)) ({ revision } = await store.txn(transaction([], part)));
    await applied(registry, clock, revision);
  }

  /** @throws POLICY_NOT_FOUND, POLICY_READ_ONLY */
  async delete(network: string, name: string): Promise<void> {
    const { store, registry, clock } = this.#options;
    assertNotOfCluster("remove", network, name);
    const key = networkPolicyKey(network, name);
    const { succeeded, revision } = await store.txn(
      transaction([{ key, exists: true }], [{ op: "delete", key }]),
    );
    if (succeeded) return applied(registry, clock, revision);
    assertNotOfCluster("remove", namesakeScope(registry.networkPolicies(), network, name) ?? network, name);
    throw new FabricError(
      "POLICY_NOT_FOUND",
      `remove policy ${JSON.stringify(name)}: network ${JSON.stringify(network)} has no such policy; \`heddle policy ls\` lists them`,
    );
  }
}
