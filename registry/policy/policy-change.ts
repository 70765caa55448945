/**
 * Writes a change of policies, and of the labels of networks, so that nodes receive all of it or nothing.
 *
 * A change that fits into one transaction is one. Any other is written in three steps:
 *
 * 1. Its writes are staged below `policy-changes/staged/<id>/`, where they have no effect.
 * 2. One transaction commits it by creating `policy-changes/committed`. From then on every server can finish it.
 * 3. The writes are copied to their keys, and the last transaction deletes `policy-changes/`.
 *
 * While the committed key exists, the `fabric` view holds the writes back (control/server/views/fabric-view-source.ts), and
 * every other change of policies first finishes this one. Step 3 also deletes what others have staged: those that are
 * still alive notice it at their commit, and stage again.
 */
import { randomUUID } from "node:crypto";
import { FabricError } from "../../base/errors/index.ts";
import { type OwnedNetwork, tenantLabel, tenantOfNetwork } from "../../base/tenancy/index.ts";
import type { Labels } from "../../policy/index.ts";
import {
  again,
  type Compare,
  type Contention,
  encodeRecord,
  parseRecord,
  putRecord,
  readAll,
  retry,
  type Store,
  type Write,
} from "../../store/index.ts";
import { inTransactions } from "../catalog/catalog-writer.ts";
import { committedChangeKey, policyChangesPrefix } from "../keys.ts";
import { transaction } from "../transaction.ts";

export type PolicyWrite = Extract<Write, { op: "put" | "delete" }>;

export interface PolicyChange {
  readonly writes: readonly PolicyWrite[];
  /** All labels of a network, by the key of its record. */
  readonly labels?: Readonly<Record<string, Labels>>;
}

/** The value of the committed key. */
export interface CommittedChange {
  readonly id: string;
  readonly labels: Readonly<Record<string, Labels>>;
}

/** The staged form of a deletion. */
const deletion = Buffer.from("null");
const contention: Contention = {
  attemptsMax: 8,
  error: () =>
    new FabricError(
      "REGISTRY_CONTENDED",
      "change network policies: other changes kept coming in between; repeat the command",
    ),
};
const pageItems = 500;

/** Returns a revision that has the whole change. @throws REGISTRY_CONTENDED, errors of the store */
export async function writePolicyChange(
  store: Store,
  { writes, labels = {} }: PolicyChange,
): Promise<number> {
  const isSmall = Object.keys(labels).length === 0 && inTransactions(writes).length <= 1;
  const isFree: Compare = { key: committedChangeKey, exists: false };
  return retry(contention, async () => {
    const id = randomUUID();
    const staged = isSmall ? [] : await stage(store, id, writes);
    const commit = putRecord(committedChangeKey, { id, labels });
    const { succeeded, revision } = await store.txn(
      transaction([isFree, ...staged], isSmall ? writes : [commit]),
    );
    if (succeeded && isSmall) return revision;
    const finished = await finishPolicyChange(store);
    return succeeded ? finished : again;
  });
}

/** Completes the committed change, if there is one. Returns a revision that has it. @throws as writePolicyChange */
export async function finishPolicyChange(store: Store): Promise<number> {
  const { revision, items } = await store.range(committedChangeKey, { limit: 1 });
  const [committed] = items;
  if (!committed) return revision;
  const { id, labels } = parseRecord<CommittedChange>(committed);
  const isOpen: Compare = { key: committedChangeKey, modRevision: committed.modRevision };
  // If a comparison fails, another server has finished the change.
  for (const part of inTransactions(await readStaged(store, id))) {
    const { succeeded, revision: seen } = await store.txn(transaction([isOpen], part));
    if (!succeeded) return seen;
  }
  for (const [key, own] of Object.entries(labels)) await relabel(store, isOpen, key, own);
  return (await store.txn(transaction([isOpen], [{ op: "deletePrefix", prefix: policyChangesPrefix }])))
    .revision;
}

/** Returns the condition that the staged writes still exist. They are only deleted together, so the first one tells. */
async function stage(store: Store, id: string, writes: readonly PolicyWrite[]): Promise<readonly Compare[]> {
  const staged = writes.map(
    (write) =>
      ({
        op: "put",
        key: stagedPrefix(id) + write.key,
        value: write.op === "put" ? write.value : deletion,
      }) as const,
  );
  const [first] = staged;
  if (!first) return [];
  try {
    for (const part of inTransactions(staged)) await store.txn(transaction([], part));
  } catch (error) {
    // A store that is full must not stay so.
    await store
      .txn(transaction([], [{ op: "deletePrefix", prefix: stagedPrefix(id) }]))
      .catch(() => undefined);
    throw error;
  }
  return [{ key: first.key, exists: true }];
}

/** Returns the staged writes, with the deletions last. */
async function readStaged(store: Store, id: string): Promise<readonly Write[]> {
  const prefix = stagedPrefix(id);
  const puts: Write[] = [];
  const deletes: Write[] = [];
  const { items } = await readAll(store, [prefix], { limit: pageItems });
  for (const { key: staged, value } of items) {
    const key = staged.slice(prefix.length);
    if (deletion.equals(value)) deletes.push({ op: "delete", key });
    else puts.push({ op: "put", key, value });
  }
  return [...puts, ...deletes];
}

/** Like every update of a network, it counts in `generation`, by which a recovery finds the latest record. */
function relabel(store: Store, isOpen: Compare, key: string, labels: Labels): Promise<void> {
  return retry(contention, async () => {
    const { results } = await store.txn(transaction([isOpen], [{ op: "get", key }]));
    const item = results[0]?.op === "get" ? results[0].item : undefined;
    if (!item) return undefined;
    const record = parseRecord<OwnedNetwork>(item);
    // A network never changes its tenant, whatever a backup says.
    const { [tenantLabel]: _, ...others } = labels;
    const tenant = tenantOfNetwork(record);
    const isOrdinary = tenant === undefined && tenantOfNetwork({ ...record, labels }) === undefined;
    const next = isOrdinary ? labels : { ...others, ...(tenant !== undefined && { [tenantLabel]: tenant }) };
    const value = encodeRecord({ ...record, labels: next, generation: (record.generation ?? 0) + 1 });
    const unchanged: Compare = { key, modRevision: item.modRevision };
    const { succeeded } = await store.txn(transaction([isOpen, unchanged], [{ op: "put", key, value }]));
    return succeeded ? undefined : again;
  });
}

function stagedPrefix(id: string): string {
  return `${policyChangesPrefix}staged/${id}/`;
}
