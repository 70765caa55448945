/** The node's side: an allocator over its journal. */
export { waitingStepsMax } from "./commit-queue.ts";
export type { Shortage } from "./full-pools.ts";
export { type LeaseJournal, storeLeaseJournal } from "./lease-journal.ts";
export { ownerTextMax } from "./node-allocate.ts";
export { claimsPerAllocationMax, NodeIpam, quarantineDefaultMs, tickIntervalMs } from "./node-ipam.ts";
export { renewalJournalIntervalMs } from "./node-step.ts";
