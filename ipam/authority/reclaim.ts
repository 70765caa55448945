/**
 * Reclaims the addresses of ended node leases (`NodeLease`).
 *
 * This is safe for two reasons. One transaction ends a lease by deleting its key, and afterwards no claim of
 * its epoch succeeds. And a claim is deleted only if no lease exists for its (node, epoch). Claims are read
 * before leases: every claim was made under an existing lease, so a lease that is missing later has ended. The
 * lease's own transaction deletes the first claims, and `sweepOrphans` the rest, because stores limit the size
 * of a transaction (Consul: 64).
 *
 * lease-watch.ts decides when a lease has expired.
 */

import type { Store, Txn } from "../../store/index.ts";
import type { BlockClaim, NodeLease, StaticClaim } from "../plan/claims.ts";
import { readRecords, readStored, type Stored, transaction } from "../plan/plan-reader.ts";
import { ipamKeys } from "../plan/records.ts";
import { releaseStatic } from "./static-claims.ts";
import { noteVacated } from "./vacated-blocks.ts";

/** Maximum number of claims deleted per transaction: each needs a comparison and a delete. */
const claimsPerTxnMax = 24;

export interface ReclaimedNodeLease {
  readonly node: string;
  readonly epoch: number;
  readonly blocks: readonly BlockClaim[];
}

export function nodeLeaseKey(nodeLease: Pick<NodeLease, "node" | "epoch">): string {
  return `${nodeLease.epoch} ${nodeLease.node}`;
}

export interface StoredNodeLease extends Stored<NodeLease> {
  readonly isRetired: boolean;
}

export async function readNodeLeases(store: Store): Promise<readonly StoredNodeLease[]> {
  return [
    ...(await readStored<NodeLease>(store, ipamKeys.nodes)).map((each) => ({ ...each, isRetired: false })),
    ...(await readStored<NodeLease>(store, ipamKeys.retired)).map((each) => ({ ...each, isRetired: true })),
  ];
}

/** Marks the blocks of expired leases, and those around their static addresses, to be handed out last. */
export async function vacateBlocksOf(store: Store, expired: readonly NodeLease[]): Promise<void> {
  const keys = new Set(expired.map(nodeLeaseKey));
  const isExpired = (claim: BlockClaim | StaticClaim) => keys.has(nodeLeaseKey(claim));
  const blocks = await readRecords<BlockClaim>(store, ipamKeys.blocks);
  const statics = await readRecords<StaticClaim>(store, ipamKeys.statics);
  const taken = new Set(blocks.filter((claim) => !isExpired(claim)).map(({ cidr }) => cidr));
  const claims = [...blocks, ...statics].filter(isExpired);
  for (const [network, own] of Map.groupBy(claims, (claim) => claim.network))
    await noteVacated(
      store,
      network,
      new Set(own.map((each) => ("cidr" in each ? each.cidr : each.block))),
      taken,
    );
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
    const batch = orphans.slice(i, i + claimsPerTxnMax);
    // Another server may have deleted a part of them, and the rest must be gone when this call returns.
    if (!(await store.txn(deletion(batch))).succeeded)
      for (const each of batch) await store.txn(deletion([each]));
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
