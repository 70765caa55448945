/**
 * The address plan. Servers run a `PoolAuthority` on top of the store: networks, node leases, claims of blocks
 * and of explicitly requested addresses. Nodes run a `NodeIpam` with a journal: it allocates inside the node's
 * blocks without contacting a server.
 *
 * - `plan/`: networks and claims, their records, and consistent reads of several records
 * - `authority/`: the servers' side; `node/`: the node's side
 */

export type { ClaimBlockRequest } from "./authority/block-claims.ts";
export { type LeaseLengths, newFabricLeaseLengths } from "./authority/lease-lengths.ts";
export type { Contact } from "./authority/lease-watch.ts";
export type { Testimony } from "./authority/node-leases.ts";
export { changePins, type Pin, pinOf } from "./authority/pins.ts";
export { PoolAuthority } from "./authority/pool-authority.ts";
export type { PoolUse } from "./authority/pool-use.ts";
export type { ClaimStaticRequest } from "./authority/static-claims.ts";
export type { BlockSource, EmptyBlocksRequest } from "./block-source.ts";
export { type BootClock, readBootId, systemBootClock } from "./boot-clock.ts";
export { lengthOf } from "./fence.ts";
export { ipamLimits } from "./limits.ts";
export type { Shortage } from "./node/full-pools.ts";
export { type LeaseJournal, storeLeaseJournal } from "./node/lease-journal.ts";
export { NodeIpam } from "./node/node-ipam.ts";
export type {
  AddressLease,
  BlockClaim,
  HeldClaim,
  LeaseOwner,
  NodeLease,
  StaticClaim,
  UnconfirmedClaim,
} from "./plan/claims.ts";
export { nodeOwnerId } from "./plan/claims.ts";
export { withClosedDefaults } from "./plan/closed-defaults.ts";
export { deniedRanges, deniedRangesMax, deniesMetadata, metadataRanges } from "./plan/denied-ranges.ts";
export {
  changeNetwork,
  checkPlan,
  defaultBlockPrefix,
  defineNetwork,
  excludesMax,
  familiesOf,
  type Isolation,
  isolations,
  type NetworkChanges,
  type NetworkRecord,
  type NetworkSpec,
  reservedRanges,
  type SuspendedNetwork,
} from "./plan/network.ts";
export type { LabelChanges } from "./plan/network-labels.ts";
export {
  drawPool,
  familiesToDraw,
  isDefaultRoute,
  poolCandidates,
  type UsedRange,
  usesOf,
} from "./plan/pool-draw.ts";
export { isUsable } from "./plan/pool-layout.ts";
export { ipamKeys } from "./plan/records.ts";
export { type RoutedClients, routedClientSettings, routedClientsOf } from "./plan/routed-clients.ts";
export {
  type Concession,
  encodeInventory,
  gatheringMark,
  isGathering,
  loadRecovery,
  type NodeInventory,
  nodesAfter,
  olderStoreProblem,
  Recovery,
  type ReportedInventory,
  type Reporter,
  type RunningRecovery,
  runningRecovery,
} from "./recovery/index.ts";
