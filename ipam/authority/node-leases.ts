/**
 * Node leases (`NodeLease`): joining, renewing, forgetting.
 *
 * A node lease is one key, and every claim of the node compares it. A lease ends when its key is deleted or
 * moved to the retired ones; from then on no claim of its epoch succeeds. Its earlier claims remain until they
 * are reclaimed (see reclaim.ts).
 *
 * Epochs need neither a counter nor a tombstone. A new epoch is the store revision at which the joining node's
 * record was read, plus one. All earlier epochs of this node were written at or before that revision, so they
 * are smaller. The new epoch also exceeds an existing record's epoch, and those that nodes reported to a new
 * store (recovery/).
 */
import { FabricError } from "../../base/errors/index.ts";
import { shellWord } from "../../base/text/index.ts";
import { type Compare, putRecord, type Store } from "../../store/index.ts";
import type { BlockClaim, NodeLease, StaticClaim, UnconfirmedClaim } from "../plan/claims.ts";
import { decide, readStored, readTogether, transaction } from "../plan/plan-reader.ts";
import { decodeRecord, ipamKeys } from "../plan/records.ts";
import { assertGivenUp, offsetOf, type RecoveryMark } from "../recovery/index.ts";
import { reclaimTimesOf } from "./lease-lengths.ts";
import { offsetAfter, olderThanTenantNode, provesOlderStore } from "./older-store.ts";

/** Maximum number of leases per transaction: each needs a comparison and a delete. */
const nodeLeasesPerTxnMax = 24;

/**
 * Maximum number of retired leases of one node that hold addresses. Beyond it, a node that loses its journal at
 * each start is refused.
 */
export const retiredNodeLeasesMax = 16;

/** Chooses the length of a node's lease, together with the fabric's setting. */
export interface LeasePolicy {
  /** `reclaimAfterMs` of ordinary nodes in a fabric without a setting. */
  readonly unsetMs: number;
  readonly isEphemeral: (node: string) => Promise<boolean>;
}

type LeaseTerms = Pick<NodeLease, "reclaimAfterMs" | "isEphemeral">;

/** Further knowledge of a joining node, which may show that the store is old (older-store.ts). */
export interface Testimony {
  /** The last renewal that the node knows; 0 if none. */
  readonly renewal: number;
  /** Read at the same time as the lease, so that a join needs no further round trip. */
  readonly unconfirmed: Promise<readonly UnconfirmedClaim[]>;
  readonly isOfTenant: boolean;
  /** The node has seen its store on etcd or Consul. */
  readonly isStoreShared?: boolean;
}

/** The node lease according to the node's journal. */
export interface KnownEpoch extends Partial<Testimony> {
  readonly epoch: number;
  /** The store in which the node joined; absent: this one. */
  readonly storeId?: string | undefined;
}

/**
 * Starts a node lease, or continues it if the node still knows its epoch (`known`, from its journal); both count
 * as a renewal. A lease that the node no longer knows is retired: its addresses may still be in use there, so
 * they remain claimed for reclaimAfter, like those of a lost node. A lease from another store ends only when the
 * operator has confirmed that. A node that knows a later state of this store begins a recovery.
 * @throws IPAM_LIMIT, IPAM_CONTENDED, IPAM_RECOVERING, IPAM_RECOVERY_STATE
 */
export async function joinNode(
  store: Store,
  node: string,
  known: KnownEpoch | undefined,
  policy: LeasePolicy,
  wallMs: number,
): Promise<NodeLease> {
  const key = ipamKeys.node(node);
  const action = `join node "${node}"`;
  // Epochs of two stores are comparable only for a lease that a recovery copied from one to the other.
  const isOurs = known !== undefined && (known.storeId === undefined || known.storeId === store.id);
  return decide(store, action, async () => {
    const { snapshot, terms } = await readWithTerms(store, node, policy);
    const offset = offsetOf(snapshot, action);
    const current = snapshot.get<NodeLease>(key);
    const isComparable = isOurs || (known !== undefined && current?.madeIn === known.storeId);
    const goesOn = current !== undefined && isComparable && current.epoch === known.epoch;
    const remembered = isOurs && {
      epoch: known.epoch,
      renewal: known.renewal ?? 0,
      unconfirmed: (await known.unconfirmed) ?? [],
    };
    const history = { nodeLease: current, revision: snapshot.revision, offset };
    if (remembered && provesOlderStore(remembered, history)) {
      if (known.isOfTenant) throw olderThanTenantNode(node);
      const mark: RecoveryMark = {
        phase: "gathering",
        sinceMs: wallMs,
        offset: offsetAfter(remembered, history),
        witness: node,
      };
      const unchanged = [snapshot.unchanged(key), snapshot.unchanged(ipamKeys.recovery)];
      await store.txn(transaction(unchanged, [putRecord(ipamKeys.recovery, mark)]));
      return { kind: "again" };
    }
    const retired = goesOn ? [] : await retiredNodeLeases(store, node);
    if (known !== undefined && !isOurs && !goesOn) await assertGivenUp(store, node);
    const knownEpoch = isComparable ? known.epoch : 0;
    if (current && !goesOn && retired.length >= retiredNodeLeasesMax) {
      if (await endEmptyNodeLeases(store, node, snapshot.unchanged(ipamKeys.recovery)))
        return { kind: "again" };
      throw new FabricError(
        "IPAM_LIMIT",
        `join node "${node}": ${retired.length} earlier leases of it are not reclaimed yet`,
        {
          fix: `keep its data directory; if none of its containers runs, run \`heddle node forget --force ${shellWord(node)}\`, and join it with a new token`,
          details: { limit: "retiredTermsMax", value: retiredNodeLeasesMax, node },
        },
      );
    }
    const lastEpoch = Math.max(
      current?.epoch ?? 0,
      knownEpoch,
      ...retired.map((nodeLease) => nodeLease.epoch),
    );
    const nodeLease: NodeLease = goesOn
      ? renewed(current, terms, offset)
      : { node, epoch: Math.max(snapshot.revision + offset, lastEpoch) + 1, renewal: offset + 1, ...terms };
    return {
      kind: "write",
      txn: transaction(
        [snapshot.unchanged(key), snapshot.unchanged(ipamKeys.recovery)],
        [putRecord(key, nodeLease), ...(current && !goesOn ? [retire(current)] : [])],
      ),
      answer: () => nodeLease,
    };
  });
}

/** @throws IPAM_STALE_EPOCH when that lease has ended; the node must then stop using its addresses and join again */
export async function renewNode(
  store: Store,
  node: string,
  epoch: number,
  policy: LeasePolicy,
): Promise<NodeLease> {
  const key = ipamKeys.node(node);
  return decide(store, `renew node "${node}"`, async () => {
    const { snapshot, terms } = await readWithTerms(store, node, policy);
    const offset = offsetOf(snapshot, `renew node "${node}"`);
    const current = checkNodeLease(snapshot.get<NodeLease>(key), node, epoch);
    const nodeLease = renewed(current, terms, offset);
    return {
      kind: "write",
      txn: transaction(
        [snapshot.unchanged(key), snapshot.unchanged(ipamKeys.recovery)],
        [putRecord(key, nodeLease)],
      ),
      answer: () => nodeLease,
    };
  });
}

/** Refuses all further renewals, so that the lease expires after the last one. @throws IPAM_NODE_NOT_FOUND */
export async function retireNode(store: Store, node: string): Promise<void> {
  const key = ipamKeys.node(node);
  await decide(store, `forget node "${node}"`, async () => {
    const snapshot = await readTogether(store, [key]);
    const current = snapshot.get<NodeLease>(key);
    if (!current && (await retiredNodeLeases(store, node)).length === 0) throw nodeNotFound(node);
    if (!current) return { kind: "answer", answer: undefined };
    return {
      kind: "write",
      txn: transaction([snapshot.unchanged(key)], [{ op: "delete", key }, retire(current)]),
      answer: () => undefined,
    };
  });
}

/**
 * Like retireNode, for a node whose blocks are to be freed at once. The transaction that ends the lease
 * requires that the key at `liveKey` is absent. A returning node writes that key before it reads its lease, so
 * one side always sees the other. Returns false for a live node, whose earlier leases alone may be ended.
 * @throws IPAM_NODE_ALIVE, IPAM_NODE_NOT_FOUND
 */
export async function retireDeadNode(store: Store, node: string, liveKey: string): Promise<boolean> {
  const key = ipamKeys.node(node);
  return decide(store, `forget node "${node}"`, async () => {
    const snapshot = await readTogether(store, [key, liveKey]);
    const current = snapshot.get<NodeLease>(key);
    const hasEarlier = (await retiredNodeLeases(store, node)).length > 0;
    if (!current && !hasEarlier) throw nodeNotFound(node);
    if (snapshot.has(liveKey)) {
      if (!hasEarlier) throw nodeAlive(node);
      return { kind: "answer", answer: false };
    }
    return {
      kind: "write",
      txn: transaction(
        [snapshot.unchanged(key), snapshot.unchanged(liveKey)],
        current ? [{ op: "delete", key }, retire(current)] : [],
      ),
      answer: () => true,
    };
  });
}

/** @throws IPAM_STALE_EPOCH when there is no such lease */
export async function confirmNodeLease(store: Store, node: string, epoch: number): Promise<void> {
  const key = ipamKeys.node(node);
  checkNodeLease((await readTogether(store, [key])).get<NodeLease>(key), node, epoch);
}

/** Returns the stored lease if it has this `epoch`. @throws IPAM_STALE_EPOCH */
export function checkNodeLease(nodeLease: NodeLease | undefined, node: string, epoch: number): NodeLease {
  if (nodeLease?.epoch === epoch) return nodeLease;
  throw new FabricError(
    "IPAM_STALE_EPOCH",
    `act for node "${node}" in epoch ${epoch}: that node lease has ended${nodeLease ? `, the node is in epoch ${nodeLease.epoch}` : ""}`,
    {
      fix: "give up its addresses and join again",
      details: { node, epoch, ...(nodeLease ? { currentEpoch: nodeLease.epoch } : {}) },
    },
  );
}

async function retiredNodeLeases(store: Store, node: string): Promise<readonly NodeLease[]> {
  const { items } = await store.range(ipamKeys.retiredOf(node), { limit: retiredNodeLeasesMax + 1 });
  return items.map((item) => decodeRecord<NodeLease>(item));
}

export function nodeNotFound(node: string): FabricError {
  return new FabricError(
    "IPAM_NODE_NOT_FOUND",
    `forget node "${node}": no such node in the address plan; see \`heddle ipam show\``,
    { details: { node } },
  );
}

function nodeAlive(node: string): FabricError {
  return new FabricError(
    "IPAM_NODE_ALIVE",
    `forget node "${node}" by force: the node is alive; stop it with \`heddle down\` or \`heddle node revoke ${shellWord(node)}\`, and retry when \`heddle node ls\` shows it as not alive`,
    { details: { node } },
  );
}

/** Reads the node's lease, the recovery mark and the terms that the node gets now, in one round trip. */
async function readWithTerms(store: Store, node: string, policy: LeasePolicy) {
  const [snapshot, isEphemeral] = await Promise.all([
    readTogether(store, [ipamKeys.node(node), ipamKeys.recovery, ipamKeys.leaseLengths]),
    policy.isEphemeral(node),
  ]);
  const { ordinary, ephemeral } = reclaimTimesOf(snapshot, policy.unsetMs);
  const terms: LeaseTerms = isEphemeral
    ? { reclaimAfterMs: ephemeral, isEphemeral }
    : { reclaimAfterMs: ordinary };
  return { snapshot, terms };
}

/**
 * Renews a lease without ever shortening its duration: if the reply with a shorter one got lost, the node would
 * rely on the longer one. So a shorter reclaimAfter applies from the node's next lease on.
 */
function renewed(current: NodeLease, terms: LeaseTerms, offset: number): NodeLease {
  const { silence: _, isEphemeral: __, ...nodeLease } = current;
  return {
    ...nodeLease,
    ...terms,
    renewal: Math.max(nodeLease.renewal, offset) + 1,
    reclaimAfterMs: Math.max(nodeLease.reclaimAfterMs, terms.reclaimAfterMs),
  };
}

function retire(nodeLease: NodeLease) {
  return putRecord(ipamKeys.retiredNodeLease(nodeLease.node, nodeLease.epoch), nodeLease);
}

/**
 * Removes node leases (`NodeLease`) that hold nothing. A join can fail after it has written the lease, for
 * example because the store became unavailable or the reply was lost. That leaves a lease that no agent knows,
 * and each retry leaves another. They must not count against a node that lost no addresses. Such a lease
 * protects no address, so it need not expire first.
 *
 * This is safe because leases are read before claims. A retired lease has ended, so no further claim of its
 * epoch succeeds, and a lease that holds nothing then never will. While a plan is being recovered, the claims
 * are not known yet; the transaction therefore compares the recovery mark.
 *
 * Ends the node's retired leases that hold nothing, as long as `gathered` holds. Reads all claims, so call it
 * only when necessary. Returns false if there are none.
 */
async function endEmptyNodeLeases(store: Store, node: string, gathered: Compare): Promise<boolean> {
  const nodeLeases = await readStored<NodeLease>(store, ipamKeys.retiredOf(node));
  const claims = [
    ...(await readStored<BlockClaim>(store, ipamKeys.blocks)),
    ...(await readStored<StaticClaim>(store, ipamKeys.statics)),
  ];
  const holding = new Set(claims.flatMap(({ record }) => (record.node === node ? [record.epoch] : [])));
  const empty = nodeLeases.filter(({ record }) => !holding.has(record.epoch)).slice(0, nodeLeasesPerTxnMax);
  if (empty.length === 0) return false;
  await store.txn(
    transaction(
      [gathered, ...empty.map(({ item }) => ({ key: item.key, modRevision: item.modRevision }))],
      empty.map(({ item }) => ({ op: "delete", key: item.key })),
    ),
  );
  return true;
}
