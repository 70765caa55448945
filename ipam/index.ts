/**
 * The address plan. Servers run a `PoolAuthority` on top of the store: networks, node leases, claims of blocks
 * and of explicitly requested addresses. Nodes run a `NodeIpam` with a journal: it allocates inside the node's
 * blocks without contacting a server.
 */

export {
  type ClaimBlockRequest,
  type ClaimStaticRequest,
  changePins,
  type Pin,
  PoolAuthority,
  type PoolUse,
  pinOf,
} from "./authority/index.ts";
export type { BlockSource, EmptyBlocksRequest } from "./block-source.ts";
export { type BootClock, readBootId, systemBootClock } from "./boot-clock.ts";
export { ipamLimits } from "./limits.ts";
export { type LeaseJournal, NodeIpam, type Shortage, storeLeaseJournal } from "./node/index.ts";
export {
  type AddressLease,
  type BlockClaim,
  changeNetwork,
  checkPlan,
  defaultBlockPrefix,
  defineNetwork,
  drawPool,
  excludesMax,
  familiesOf,
  type Isolation,
  ipamKeys,
  isDefaultRoute,
  isUsable,
  type LabelChanges,
  type LeaseOwner,
  type NetworkChanges,
  type NetworkRecord,
  type NetworkSpec,
  type NodeLease,
  reservedRanges,
  type StaticClaim,
  type UsedRange,
  usesOf,
} from "./plan/index.ts";
export {
  encodeInventory,
  gatheringMark,
  isGathering,
  loadRecovery,
  type NodeInventory,
  otherStoreFix,
  peersAfter,
  Recovery,
  type ReportedInventory,
} from "./recovery/index.ts";
