/**
 * The identity of this store: a record that the first server creates when it opens the prefix. It also contains the
 * cluster id and the latest term of etcd's leaders. An etcd with another cluster id or an earlier term was restored
 * from a backup. The store then gets a new id, since its revisions are used again, together with its owner's marks in
 * the same transaction (core/rollback.ts).
 *
 * A restore in place keeps the cluster id and starts again at term 1 (etcd's etcdutl/snapshot/v3_snapshot.go).
 * `--force-new-cluster` keeps both, so the record also lists etcd's members (membership.ts).
 *
 * A move from an embedded store creates the record as that of a copy. Only a process that has seen the switch names the
 * move, and so turns the copy into the store.
 */

import { create } from "@bufbuild/protobuf";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { type RollbackOptions, rolledBack } from "../core/rollback.ts";
import {
  decodeStoreRecord,
  encodeStoreRecord,
  foreignKeys,
  isSealedAt,
  type StoreRecord,
  storeRecordOf,
} from "../core/store-record.ts";
import { successorId } from "../core/succession.ts";
import { calls } from "./calls.ts";
import type { Cluster } from "./cluster.ts";
import type { Keyspace } from "./keyspace.ts";
import { evidenceOfForce, isForced, votersIn } from "./membership.ts";
import {
  type KeyValue,
  MemberListRequestSchema,
  RangeRequestSchema,
  type ResponseHeader,
  TxnRequestSchema,
  type TxnResponse,
} from "./proto/gen/etcd_pb.ts";
import { deleteRequest, putRequest, wireCompare } from "./txn-plan.ts";

const attemptsMax = 5;

export interface Identity {
  readonly id: string;
  /** etcd's revision when the record was read or created. */
  readonly revision: number;
  /** True when this call created the record, so the store has no history. */
  readonly created: boolean;
  readonly isMoved: boolean;
}

type Etcd = Pick<Cluster, "call" | "clusterId">;

/** @throws STORE_CORRUPT, STORE_SCHEMA_NEWER, STORE_MOVED, and errors of the calls */
export async function identify(
  cluster: Etcd,
  space: Keyspace,
  newId: () => string,
  rollback?: RollbackOptions,
  move?: string,
): Promise<Identity> {
  const action = `open store "${space.prefix}"`;
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const { kvs, header } = await readRecord(cluster, space, action);
    const [kv] = kvs;
    const stored = kv && decodeStoreRecord(kv.value, space.prefix);
    assertMove(stored, move, action);
    if (stored?.isCopy) {
      const { isCopy: _, ...record } = stored;
      await writeRecord(cluster, space, kv, record, [], action);
      continue;
    }
    const isMoved = stored?.move !== undefined;
    const members = await votingMembers(cluster);
    const evidence =
      stored &&
      (evidenceOfRestore(stored, header, cluster.clusterId) ?? evidenceOfForce(stored.members, members));
    if (evidence) rollback?.onEvidence?.(evidence);
    else if (kv && stored && !rollback?.isKnown) {
      await noteProgress(cluster, space, kv, header, members);
      return { id: stored.id, revision: Number(header?.revision), created: false, isMoved };
    }
    if (!kv && !(await isEmpty(cluster, space, header, action))) throw foreignKeys(space.prefix);
    const record = newRecord(idAfter(stored, members, newId()), cluster, header, members, stored);
    const marks = kv && rollback ? rollback.marks() : [];
    const made = await writeRecord(cluster, space, kv, record, marks, action);
    if (made?.succeeded)
      return { id: record.id, revision: Number(made.header?.revision), created: !kv, isMoved };
  }
  throw unwritten(action);
}

/**
 * Creates the record of a copy of the store `id`, and deletes an unfinished copy of it. Returns the record's revision.
 * @throws STORE_MOVE_REFUSED if the prefix has anything else, and errors of the calls
 */
export async function claimForMove(
  cluster: Etcd,
  space: Keyspace,
  id: string,
  origin: Pick<StoreRecord, "move" | "level">,
): Promise<number> {
  const action = `claim the prefix "${space.prefix}" in etcd`;
  const { kvs, header } = await readRecord(cluster, space, action);
  const [kv] = kvs;
  const stored = kv && storeRecordOf(kv.value);
  if ((stored?.isCopy && stored.id === id) || (await isEmpty(cluster, space, header, action))) {
    const record = { ...newRecord(id, cluster, header, await votingMembers(cluster), origin), isCopy: true };
    const request = create(TxnRequestSchema, {
      compare: [wireCompare(space.storeKey, { modRevision: Number(kv?.modRevision ?? 0n) })],
      success: [
        deleteRequest(space.range("")),
        deleteRequest(space.origins()),
        putRequest(space.storeKey, encodeStoreRecord(record)),
      ],
    });
    const claimed = await cluster.call(calls.txn, request, { action, repeatable: false });
    if (claimed.succeeded) return Number(claimed.header?.revision);
  }
  throw new FabricError("STORE_MOVE_REFUSED", `${action}: it already has other data; use an empty etcd`, {
    details: { prefix: space.prefix },
  });
}

/**
 * Gives the data in etcd a new id when the open store `id` has been replaced, unless another server did. Resolves when
 * the new id exists.
 */
export async function renameStore(
  cluster: Etcd,
  space: Keyspace,
  id: string,
  newId: () => string,
  { marks }: Pick<RollbackOptions, "marks">,
): Promise<void> {
  const action = `rename store "${space.prefix}"`;
  for (;;) {
    const { kvs, header } = await readRecord(cluster, space, action);
    const [kv] = kvs;
    const stored = kv && decodeStoreRecord(kv.value, space.prefix);
    if (stored && stored.id !== id) return;
    const members = await votingMembers(cluster);
    const record = newRecord(idAfter(stored, members, newId()), cluster, header, members, stored);
    const made = await writeRecord(cluster, space, kv, record, marks(), action);
    if (made?.succeeded) return;
  }
}

/** Stores the level in the record of the open store `id`. @throws STORE_UNAVAILABLE, and errors of the calls */
export async function sealStore(cluster: Etcd, space: Keyspace, id: string, level: number): Promise<void> {
  const action = `seal store "${space.prefix}"`;
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const [kv] = (await readRecord(cluster, space, action)).kvs;
    const stored = kv && decodeStoreRecord(kv.value, space.prefix);
    if (stored?.id !== id) throw rolledBack(action, false);
    if (isSealedAt(stored, level)) return;
    await writeRecord(cluster, space, kv, { ...stored, level }, [], action);
  }
  throw unwritten(action);
}

/**
 * Stores the latest term and members in the record, and returns whether it has them. A failure is harmless: the next
 * server or connection retries it.
 */
export async function noteProgress(
  cluster: Etcd,
  space: Keyspace,
  kv: KeyValue,
  header: ResponseHeader | undefined,
  members?: readonly string[],
): Promise<boolean> {
  const stored = storeRecordOf(kv.value);
  if (!stored) return false;
  const term = Math.max(Number(header?.raftTerm), stored.term ?? 0);
  const record = { ...stored, term, ...(members && { members }) };
  if (term === stored.term && record.members?.join() === stored.members?.join()) return true;
  const action = "record the term and the members of etcd";
  return (
    (await writeRecord(cluster, space, kv, record, [], action).catch(() => undefined))?.succeeded ?? false
  );
}

/**
 * Stores a change of the members in the record of the open store `id`, and returns whether it has them. The change is
 * an orderly one, because every new connection is checked before a call uses it. @throws errors of the calls
 */
export async function noteMembers(cluster: Etcd, space: Keyspace, id: string): Promise<boolean> {
  const members = await votingMembers(cluster);
  const { kvs, header } = await readRecord(cluster, space, "record the members of etcd");
  const [kv] = kvs;
  return (
    kv !== undefined &&
    storeRecordOf(kv.value)?.id === id &&
    noteProgress(cluster, space, kv, header, members)
  );
}

function unwritten(action: string): FabricError {
  return new FabricError(
    "STORE_UNAVAILABLE",
    `${action}: the identity record could not be written; try again`,
  );
}

function idAfter(
  stored: StoreRecord | undefined,
  members: readonly string[] | undefined,
  id: string,
): string {
  return stored && isForced(stored.members, members) ? successorId(id, stored.id) : id;
}

function newRecord(
  id: string,
  cluster: Etcd,
  header: ResponseHeader | undefined,
  members: readonly string[] | undefined,
  { move, level }: Pick<StoreRecord, "move" | "level"> = {},
): StoreRecord {
  const term = Number(header?.raftTerm);
  return { id, history: cluster.clusterId, term, level, ...(members && { members }), ...(move && { move }) };
}

/** `move` is the move that the caller has seen completed, if any. */
function assertMove(stored: StoreRecord | undefined, move: string | undefined, action: string): void {
  if (move !== undefined && stored?.move !== move)
    throw new FabricError("STORE_MOVED", `${action}: etcd does not have the moved store`);
  if (move === undefined && stored?.isCopy)
    throw new FabricError(
      "STORE_UNAVAILABLE",
      `${action}: the move of an embedded store to this etcd has not finished`,
      { fix: "start the first server, and repeat the move" },
    );
}

function votingMembers(cluster: Etcd): Promise<readonly string[] | undefined> {
  const options = { action: "list the members of etcd", repeatable: true };
  return votersIn(cluster.call(calls.memberList, create(MemberListRequestSchema), options));
}

function evidenceOfRestore(
  stored: StoreRecord,
  header: ResponseHeader | undefined,
  clusterId: string,
): string | undefined {
  if (stored.history !== clusterId) return `the cluster ${stored.history} has become ${clusterId}`;
  const term = Number(header?.raftTerm);
  return term > 0 && term < (stored.term ?? 0) ? `the term ${stored.term} has become ${term}` : undefined;
}

function readRecord(cluster: Etcd, space: Keyspace, action: string) {
  const request = create(RangeRequestSchema, { key: space.storeKey });
  return cluster.call(calls.range, request, { action, repeatable: true });
}

/** Returns undefined when the outcome is unknown; the next read shows it. */
async function writeRecord(
  cluster: Etcd,
  space: Keyspace,
  before: KeyValue | undefined,
  record: StoreRecord,
  marks: ReturnType<RollbackOptions["marks"]>,
  action: string,
): Promise<TxnResponse | undefined> {
  const unchanged = wireCompare(space.storeKey, { modRevision: Number(before?.modRevision ?? 0n) });
  const success = [
    putRequest(space.storeKey, encodeStoreRecord(record)),
    ...marks.map(({ key, value }) => putRequest(space.key(key), value)),
  ];
  const request = create(TxnRequestSchema, { compare: [unchanged], success });
  try {
    return await cluster.call(calls.txn, request, { action, repeatable: false });
  } catch (error) {
    if (isFabricError(error, "STORE_AMBIGUOUS")) return undefined;
    throw error;
  }
}

/** Checks the revision that had no record: another server may have created it since and started to write. */
async function isEmpty(
  cluster: Etcd,
  space: Keyspace,
  header: ResponseHeader | undefined,
  action: string,
): Promise<boolean> {
  const revision = header?.revision ?? 0n;
  const request = create(RangeRequestSchema, { ...space.all(), revision, limit: 1n, keysOnly: true });
  const { kvs } = await cluster.call(calls.range, request, { action, repeatable: true });
  return kvs.length === 0;
}
