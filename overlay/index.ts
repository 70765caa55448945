/**
 * Programs the node's kernel: endpoints, plan, reconciliation.
 *
 * - `observed/`, `entry/`: the kernel's current state, in the form that it shares with the desired one
 * - `plan/`: turns the desired state into kernel operations, without I/O; `reconcile/` applies them
 * - `endpoint/`: the interface of one container
 * - `host/`: the host's settings that Heddle needs, their original values, and how they are restored
 * - `path/`: finds the nodes that can be reached without the tunnel
 * - `nft/`: the rules of a node's own tables
 * - `tables/`: the keeper, which alone changes Heddle's nftables tables
 */

export { localTable, mainTable } from "../kernel/index.ts";
export { segmentLinks } from "./backends/bridge.ts";
export {
  type BackendName,
  backendNames,
  backendOf,
  hasSegment,
  isAdvertised,
  isSourceEncrypted,
  knownBackends,
  segmentOf,
} from "./backends/index.ts";
export { needsWireguard } from "./backends/vxlan.ts";
export type {
  AnnouncedPrefix,
  Carrier,
  DesiredExtension,
  FabricNetwork,
  FabricSelf,
  NodeDesired,
  PublishedPort,
  RemoteNode,
  RemotePrefix,
  RoutedOpening,
  TenantFloor,
  TunnelPorts,
} from "./desired.ts";
export { comesWithLink, type EndpointChurn } from "./endpoint/churn.ts";
export { withdrawEndpoint } from "./endpoint/detach.ts";
export { prefixOf } from "./endpoint/entries.ts";
export type { ContainerRouting, DefaultRoute } from "./endpoint/routing.ts";
export { loose, putSetting } from "./endpoint/settings.ts";
export type { AttachedEndpoint, DetachTarget, EndpointSpec, Segment } from "./endpoint/spec.ts";
export {
  acceptChain,
  announcedTable,
  containerMac,
  endpointAlias,
  endpointOfAlias,
  extensionRulePriority,
  extensionTables,
  gateway4,
  gatewayOf,
  gatewaysMax,
  hostInterfaceName,
  hostPrefix,
  isDevice,
  isGateway,
  isHostEnd,
  isOurs,
  nftFamily,
  numberedGateway,
  outsideMark,
  ownForwarding,
  peerInterfaceName,
  routeProtocol,
  vxlanDevice,
  wireguardPeersLink,
} from "./entry/ownership.ts";
export type { TableEntry } from "./entry/table-entry.ts";
export { entryOperation } from "./entry/table-entry.ts";
export type { HostState, HostStateJournal } from "./host/host-state.ts";
export { dnsPort } from "./nft/denied.ts";
export { leaseElements } from "./nft/fence.ts";
export { dnsPorts, type FloorFacts, floorRefusal, networkOf } from "./nft/floor-refusal.ts";
export { isGuestPort } from "./nft/host-facts.ts";
export {
  fixedRefusals,
  rateSet,
  recordChain,
  refusalChainsText,
  refusalCountsSet,
  refusalLogGroup,
  refusalMark,
  refusalRecording,
  refuse,
  refuseText,
  sampleRate,
  samplingLimits,
} from "./nft/refusals.ts";
export { readSourceDrops, type SourceDrops } from "./nft/source-drops.ts";
export type { NftObject } from "./nft/syntax.ts";
export * as nftSyntax from "./nft/syntax.ts";
export { tunnelLinks } from "./nft/syntax.ts";
export { foreignSourceChain } from "./nft/tenant-machines.ts";
export { kernelHasIpv6 } from "./observed/kernel-entries.ts";
export type { DemandSource } from "./path/path-demand.ts";
export type { PathChoice, PathWithHistory } from "./path/path-history.ts";
export { pathKey } from "./path/path-key.ts";
export { type PathReport, probePorts } from "./path/path-prober.ts";
export type { BudgetSource } from "./path/probe-budget.ts";
export {
  answerLogGroup,
  containerProbeMarks,
  type ProbePlaceName,
  probeBytesMax,
  probeMarks,
  specialAcks,
} from "./path/probe-marks.ts";
export { ProbeSchedule, relayedRestFactor, restFactor, toEnd } from "./path/probe-schedule.ts";
export { type EntryPath, type PathEntry, pathEntries } from "./plan/path-entries.ts";
export { readServiceRanges } from "./plan/service-routes.ts";
export type { KernelFailure } from "./problem.ts";
export { problemOf } from "./problem.ts";
export { floodPath } from "./reconcile/flood-path.ts";
export type { Comparison } from "./reconcile/node-pass.ts";
export { Reconciler, type ReconcilerStatus } from "./reconcile/reconciler.ts";
export {
  type BalancerChange,
  everyPort,
  type NetworkTargets,
  reachedPort,
  type ServiceAddress,
  type ServiceTarget,
} from "./service-address.ts";
export * from "./tables/index.ts";
export type { Tables } from "./underlay.ts";
export { fabricMtu, mtuMin, underlayMtu, vxlanOverheadBytes } from "./underlay.ts";
export { UnderlayMtu } from "./underlay-mtu.ts";
export {
  contactsPath,
  containerBridges,
  deviceOf,
  type FarFacts,
  findOrCreateWireguard,
  type KeyPair,
  keyPath,
  type Mesh,
  type MeshNode,
  type MeshPath,
  NodeKey,
  newKeyPair,
  openMesh,
  publicKeyOf,
  reachOf,
  type Surroundings,
  specificRoutes,
  startsOnVxlan,
  tunnelAddress,
  vxlanRule,
  wireguardLimits,
  wireguardLinkName,
  wireguardMtu,
  wireguardPrefix,
} from "./wireguard/index.ts";
export { wireguardOverheadBytes } from "./wireguard/link.ts";

export const loadFloorRefusal = async () => (await import("./nft/floor-refusal.ts")).floorRefusal;
