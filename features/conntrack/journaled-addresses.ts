/** The node's addresses in the journal of its allocator, for work on flows that runs without the allocator. */
import type { Ip } from "../../base/addr/index.ts";
import { leasesPrefix } from "../../daemon/agent/index.ts";
import { storeLeaseJournal } from "../../ipam/index.ts";
import type { Store } from "../../store/index.ts";

export async function journaledAddresses(
  journal: Store,
): Promise<{ readonly leased: readonly Ip[]; readonly quarantined: readonly Ip[] }> {
  const records = await storeLeaseJournal(journal, leasesPrefix).load();
  return {
    leased: records.flatMap((record) => (record.kind === "lease" ? record.lease.ip : [])),
    quarantined: records.flatMap((record) => (record.kind === "rest" ? record.ip : [])),
  };
}
