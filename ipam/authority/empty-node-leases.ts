/**
 * Removes node leases (`NodeLease`) that hold nothing. A join can fail after it has written the lease, for
 * example because the store became unavailable or the reply was lost. That leaves a lease that no agent knows,
 * and each retry leaves another. They must not count against a node that lost no addresses. Such a lease
 * protects no address, so it need not expire first.
 *
 * This is safe because leases are read before claims. A retired lease has ended, so no further claim of its
 * epoch succeeds, and a lease that holds nothing then never will. While a plan is being recovered, the claims
 * are not known yet; the transaction therefore compares the recovery mark.
 */
import type { Compare, Store } from "../../store/index.ts";
import type { BlockClaim, NodeLease, StaticClaim } from "../plan/claims.ts";
import { readStored, transaction } from "../plan/plan-reader.ts";
import { ipamKeys } from "../plan/records.ts";

/** Maximum number of leases per transaction: each needs a comparison and a delete. */
const nodeLeasesPerTxnMax = 24;

/**
 * Ends the node's retired leases that hold nothing, as long as `gathered` holds. Reads all claims, so call it
 * only when necessary. Returns false if there are none.
 */
export async function endEmptyNodeLeases(store: Store, node: string, gathered: Compare): Promise<boolean> {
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
