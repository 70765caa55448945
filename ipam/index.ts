/**
 * The address plan. Servers run a `PoolAuthority` on top of the store: networks, node leases, claims of blocks
 * and of explicitly requested addresses. Nodes run a `NodeIpam` with a journal: it allocates inside the node's
 * blocks without contacting a server.
 */

export {
  type ClaimBlockRequest,
  type ClaimStaticRequest,
  PoolAuthority,
  type PoolAuthorityOptions,
  type PoolUse,
  type ReclaimedNodeLease,
} from "./authority/index.ts";
export type { BlockSource, EmptyBlocksRequest } from "./block-source.ts";
export { type BootClock, type BootInstant, systemBootClock } from "./boot-clock.ts";
export { type FenceStatus, marginDefaultMs, reclaimAfterDefaultMs } from "./fence.ts";
export { ipamLimits } from "./limits.ts";
export {
  type JournalChange,
  type JournalRecord,
  type LeaseJournal,
  NodeIpam,
  type NodeIpamOptions,
  storeLeaseJournal,
} from "./node/index.ts";
export {
  type AddressLease,
  type AllocateRequest,
  type BlockClaim,
  defineNetwork,
  drawPool,
  familiesOf,
  type Isolation,
  ipamKeys,
  isDefaultRoute,
  type LabelChanges,
  type LeaseOwner,
  type NetworkRecord,
  type NetworkSpec,
  type NodeLease,
  type PoolRecord,
  type PoolStatus,
  reservedRanges,
  type StaticClaim,
  type UsedRange,
  usesOf,
} from "./plan/index.ts";
export {
  type Conflict,
  encodeInventory,
  gatheringMark,
  isGathering,
  type NodeInventory,
  peersAfter,
  type Rebuilt,
  Recovery,
  type RecoveryStatus,
  type ReportedInventory,
} from "./recovery/index.ts";
