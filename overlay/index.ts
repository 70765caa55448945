/** Programs the node's kernel: endpoints, plan, reconciliation. */
export {
  type BackendName,
  backendNames,
  backendOf,
  hasSegment,
  knownBackends,
  segmentOf,
} from "./backends/index.ts";

export type {
  AnnouncedPrefix,
  FabricNetwork,
  FabricSelf,
  NodeDesired,
  PublishedPort,
  RemoteNode,
  RemotePrefix,
  TunnelPorts,
} from "./desired.ts";
export {
  type AttachedEndpoint,
  type ContainerRouting,
  type DefaultRoute,
  type DetachTarget,
  type EndpointSpec,
  prefixOf,
  type Segment,
  withdrawEndpoint,
} from "./endpoint/index.ts";
export {
  aliasMark,
  announcedTable,
  containerMac,
  endpointAlias,
  endpointOfAlias,
  gateway4,
  gatewayOf,
  gatewaysMax,
  hostInterfaceName,
  hostPrefix,
  isGateway,
  isHostEnd,
  localTable,
  mainTable,
  nftFamily,
  numberedGateway,
  peerInterfaceName,
  peersLink,
  routeProtocol,
  vxlanDevice,
} from "./entry/index.ts";
export {
  type FastPath,
  type FastPathStatus,
  type FormerSettings,
  fastPathTable,
  loadFastPath,
  loadFastPathRemoval,
} from "./fast-path/index.ts";
export {
  FlowSweeper,
  type GapCloser,
  loadGapCloser,
  type Opening,
  purgeFlows,
  type RemoteRelease,
} from "./flows/index.ts";
export type { HostState, HostStateJournal } from "./host/index.ts";
export {
  type ContainerFindings,
  type ContainerWatch,
  type FailingPath,
  failingPath,
  type LostProbe,
  type MonitoredFabric,
  type MonitoredPath,
  monitorLimits,
  type NeighbourSource,
  openContainerWatch,
  openPathMonitor,
  type PathFault,
  type PathMonitor,
  type PathObservation,
} from "./monitor/index.ts";
export {
  fixedRefusals,
  readSourceDrops,
  refusalCountsSet,
  refusalLogGroup,
  type SourceDrops,
  samplingLimits,
} from "./nft/index.ts";
export { kernelHasIpv6 } from "./observed/index.ts";
export {
  answerLogGroup,
  type PathChoice,
  type PathReport,
  type PathWithHistory,
  probePorts,
} from "./path/index.ts";
export { type EntryPath, type PathEntry, pathEntries } from "./plan/index.ts";
export {
  endedTableName,
  type FilterInput,
  type LearnedAddress,
  type PolicyEndpoint,
  PolicyFilter,
  type PortMember,
  policyTableName,
  refusingTables,
  unsampledAuditMark,
} from "./policy/index.ts";
export type { KernelFailure } from "./problem.ts";
export {
  type LanAnnouncer,
  type LanFacts,
  lanOf,
  loadLanAnnouncer,
  readLans,
  removeFloatingAddresses,
} from "./public-addresses/index.ts";
export {
  type Comparison,
  floodPath,
  Reconciler,
  type ReconcilerStatus,
  type RollbackTarget,
  rollBackKernel,
} from "./reconcile/index.ts";
export {
  type BalancerChange,
  type BalancerDesired,
  readServiceRanges,
  readServiceTargets,
  type ServiceAddress,
  ServiceBalancer,
  type ServiceTarget,
  servicesTableName,
} from "./service-addresses/index.ts";
export { fabricMtu, underlayMtu, vxlanOverheadBytes } from "./underlay.ts";
export { UnderlayMtu } from "./underlay-mtu.ts";
export {
  deviceOf,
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
  wireguardLimits,
  wireguardLinkName,
  wireguardMtu,
  wireguardPrefix,
} from "./wireguard/index.ts";
