/**
 * Reclaims the addresses of ended node leases (`NodeLease`).
 *
 * This is safe for two reasons. One transaction ends a lease by deleting its key, and afterwards no claim of
 * its epoch succeeds. And a claim is deleted only if no lease exists for its (node, epoch). Claims are read
 * before leases: every claim was made under an existing lease, so a lease that is missing later has ended. The
 * lease's own transaction deletes the first claims, and `sweepOrphans` the rest, because stores limit the size
 * of a transaction (Consul: 64).
 *
 * Time is this process's monotonic clock, from when it first saw the last renewal. A restarted server starts to
 * count again, and a jump of the wall clock never reclaims an address early.
 */

import type { Clock } from "../../base/clock/index.ts";
import type { Store, Txn } from "../../store/index.ts";
import type { BlockClaim, NodeLease, StaticClaim } from "../plan/claims.ts";
import { readStored, type Stored, transaction } from "../plan/plan-reader.ts";
import { ipamKeys } from "../plan/records.ts";
import { releaseStatic } from "./static-claims.ts";

/** Maximum number of claims deleted per transaction: each needs a comparison and a delete. */
const claimsPerTxnMax = 24;

export interface ReclaimedNodeLease {
  readonly node: string;
  readonly epoch: number;
  readonly blocks: readonly BlockClaim[];
}

export class NodeLeaseWatch {
  readonly #clock: Clock;
  readonly #seen = new Map<string, { renewal: number; atMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the expired ones of the stored leases. Drops the records of deleted ones. */
  expired(nodeLeases: readonly NodeLease[]): readonly NodeLease[] {
    const nowMs = this.#clock.monotonicMs();
    const keys = new Set<string>();
    const expired = nodeLeases.filter((nodeLease) => {
      const key = nodeLeaseKey(nodeLease);
      keys.add(key);
      const seen = this.#seen.get(key);
      if (seen?.renewal === nodeLease.renewal) return nowMs - seen.atMs >= nodeLease.reclaimAfterMs;
      this.#seen.set(key, { renewal: nodeLease.renewal, atMs: nowMs });
      return false;
    });
    for (const key of this.#seen.keys()) if (!keys.has(key)) this.#seen.delete(key);
    return expired;
  }
}

export function nodeLeaseKey(nodeLease: Pick<NodeLease, "node" | "epoch">): string {
  return `${nodeLease.epoch} ${nodeLease.node}`;
}

export async function readNodeLeases(store: Store): Promise<readonly Stored<NodeLease>[]> {
  return [
    ...(await readStored<NodeLease>(store, ipamKeys.nodes)),
    ...(await readStored<NodeLease>(store, ipamKeys.retired)),
  ];
}

/** Ends the lease and frees its first blocks in one transaction. Returns undefined if the lease changed meanwhile. */
export async function endNodeLease(
  store: Store,
  nodeLease: Stored<NodeLease>,
): Promise<readonly BlockClaim[] | undefined> {
  const blocks = (await readStored<BlockClaim>(store, ipamKeys.blocks))
    .filter(({ record }) => nodeLeaseKey(record) === nodeLeaseKey(nodeLease.record))
    .slice(0, claimsPerTxnMax);
  const { succeeded } = await store.txn(deletion([nodeLease, ...blocks]));
  return succeeded ? blocks.map(({ record }) => record) : undefined;
}

/** Frees every claim whose lease has ended. Returns the blocks. */
export async function sweepOrphans(store: Store): Promise<readonly BlockClaim[]> {
  const blocks = await readStored<BlockClaim>(store, ipamKeys.blocks);
  const statics = await readStored<StaticClaim>(store, ipamKeys.statics);
  const liveLeases = new Set((await readNodeLeases(store)).map(({ record }) => nodeLeaseKey(record)));
  const orphans = blocks.filter(({ record }) => !liveLeases.has(nodeLeaseKey(record)));
  for (let i = 0; i < orphans.length; i += claimsPerTxnMax) {
    await store.txn(deletion(orphans.slice(i, i + claimsPerTxnMax)));
  }
  for (const { record } of statics)
    if (!liveLeases.has(nodeLeaseKey(record))) await releaseStatic(store, record);
  return orphans.map(({ record }) => record);
}

function deletion(stored: readonly Stored<unknown>[]): Txn {
  return transaction(
    stored.map(({ item }) => ({ key: item.key, modRevision: item.modRevision })),
    stored.map(({ item }) => ({ op: "delete", key: item.key })),
  );
}
