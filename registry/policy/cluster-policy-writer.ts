/**
 * Copies the NetworkPolicies of one Kubernetes cluster into the store. Each call compares all of them with the store and
 * writes the difference, so it also repairs a restored store.
 *
 * All writes of a call take effect together (policy-change.ts). Agents keep the cluster's pods closed until its own key
 * exists. That key is a write of its own, the last one.
 */
import {
  closedRead,
  closingSpec,
  type ListedPolicy,
  listedPolicy,
  readSpec,
  scopeOf,
} from "../../policy/index.ts";
import { putRecord, readAll, type Store, type Write } from "../../store/index.ts";
import { inTransactions } from "../catalog/catalog-writer.ts";
import { clusterPoliciesOf, clusterPolicyKey, policyClusterKey } from "../keys.ts";
import { transaction } from "../transaction.ts";
import { writeQueue } from "../write-queue.ts";
import { encodeNetworkPolicy } from "./network-policy-codec.ts";
import { finishPolicyChange, type PolicyWrite, writePolicyChange } from "./policy-change.ts";

/** Network policies of one Kubernetes cluster; above it, the namespaces with the most are closed. */
export const clusterPoliciesMax = 5000;
/** Network policy of Kubernetes as JSON; a larger one closes the pods that it selects. */
export const clusterPolicyBytesMax = 200 * 1024;

const pageItems = 500;

export interface ClusterPolicyWriterOptions {
  readonly store: Store;
  readonly cluster: string;
}

export interface CopiedPolicies {
  readonly policies: number;
  /** Policies that allow nothing because they cannot be read. `name` is `NAMESPACE/NAME`. */
  readonly unreadable: readonly { readonly name: string; readonly problem: string }[];
  /** Annotations without an effect, as `NAMESPACE/NAME, KEY: CAUSE`. */
  readonly ignored: readonly string[];
}

interface Entry {
  readonly namespace: string;
  readonly key: string;
  readonly policy: ListedPolicy;
  readonly value: Uint8Array;
}

export class ClusterPolicyWriter {
  readonly #options: ClusterPolicyWriterOptions;
  readonly #calls = writeQueue();
  /** By object of the caller, so that an unchanged policy is not read again. */
  readonly #entries = new WeakMap<object, Entry>();

  constructor(options: ClusterPolicyWriterOptions) {
    this.#options = options;
  }

  /** `objects` are all policies of the cluster, as its API server sends them. @throws errors of the store */
  replace(objects: readonly unknown[]): Promise<CopiedPolicies> {
    return this.#calls.run("policies of a cluster", () => this.#replace(objects));
  }

  /** Removes all copies, and returns false if there were none. Remaining pods of the cluster are closed then. */
  async remove(): Promise<boolean> {
    const { store, cluster } = this.#options;
    await finishPolicyChange(store);
    const { results } = await store.txn({ success: [{ op: "delete", key: policyClusterKey(cluster) }] });
    const deletes = [...(await this.#stored()).keys()].map((key): Write => ({ op: "delete", key }));
    if (deletes.length > 0)
      for (const part of inTransactions(deletes)) await store.txn(transaction([], part));
    return deletes.length > 0 || results.some((result) => result.op === "delete" && result.deleted > 0);
  }

  async #replace(objects: readonly unknown[]): Promise<CopiedPolicies> {
    const { store, cluster } = this.#options;
    const entries = this.#withinLimit(objects.map((object) => this.#entryOf(Object(object))));
    const clusterKey = policyClusterKey(cluster);
    await finishPolicyChange(store);
    const [stored, { items }] = await Promise.all([this.#stored(), store.range(clusterKey, { limit: 1 })]);
    const writes: PolicyWrite[] = [];
    for (const { key, value } of entries) {
      const current = stored.get(key);
      stored.delete(key);
      if (!current || Buffer.compare(current, value) !== 0) writes.push({ op: "put", key, value });
    }
    for (const key of stored.keys()) writes.push({ op: "delete", key });
    if (writes.length > 0) await writePolicyChange(store, { writes });
    if (items[0]?.key !== clusterKey)
      await store.txn({
        success: [putRecord(clusterKey, { cluster })],
      });
    const unreadable = entries.flatMap(({ namespace, policy: { metadata, origin } }) =>
      origin?.problem === undefined
        ? []
        : [{ name: `${namespace}/${metadata.name}`, problem: origin.problem }],
    );
    const ignored = entries.flatMap(({ namespace, policy: { metadata, origin } }) =>
      origin?.ignored === undefined ? [] : [`${namespace}/${metadata.name}, ${origin.ignored}`],
    );
    return { policies: objects.length, unreadable, ignored };
  }

  async #stored(): Promise<Map<string, Uint8Array>> {
    const { store, cluster } = this.#options;
    const { items } = await readAll(store, [clusterPoliciesOf(cluster)], { limit: pageItems });
    return new Map(items.map(({ key, value }) => [key, value]));
  }

  #entryOf(object: { readonly metadata?: { readonly namespace?: string; readonly name?: string } }): Entry {
    const known = this.#entries.get(object);
    if (known) return known;
    const { namespace = "default", name = "unnamed" } = object.metadata ?? {};
    const problem = `it has more than ${clusterPolicyBytesMax} bytes`;
    const fits = (entry: Entry) => (entry.value.length <= clusterPolicyBytesMax ? entry : undefined);
    const entry =
      fits(this.#entry(namespace, name, readSpec(object))) ??
      fits(this.#entry(namespace, name, closedRead(object, problem))) ??
      this.#entry(namespace, name, { ...closedRead(object, problem), spec: closingSpec({}) });
    this.#entries.set(object, entry);
    return entry;
  }

  /** A namespace with too many policies must neither open its own pods nor close those of the others. */
  #withinLimit(entries: readonly Entry[]): readonly Entry[] {
    let excess = entries.length - clusterPoliciesMax;
    if (excess <= 0) return entries;
    const problem = `the cluster has more than ${clusterPoliciesMax} policies, and this namespace has the most`;
    return [...Map.groupBy(entries, ({ namespace }) => namespace)]
      .sort(([a, ofA], [b, ofB]) => ofB.length - ofA.length || (a < b ? -1 : 1))
      .flatMap(([namespace, own]) => {
        if (excess <= 0 || own.length === 1) return own;
        excess -= own.length - 1;
        return [this.#entry(namespace, "too-many-policies", { spec: closingSpec({}), problem })];
      });
  }

  #entry(namespace: string, name: string, read: ReturnType<typeof readSpec>): Entry {
    const scope = scopeOf({ cluster: this.#options.cluster, namespace });
    const policy = listedPolicy(scope, name, read);
    return { namespace, key: clusterPolicyKey(scope, name), policy, value: encodeNetworkPolicy(policy) };
  }
}
