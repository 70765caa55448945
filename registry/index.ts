/**
 * Public API of the registry: nodes, services, checks and the key/value store as in-memory state that follows store
 * events. `Registry.open({ store, clock, datacenter, signal })` implements RegistryReads; `new RegistryWriter({
 * store, registry, clock })` implements RegistryWrites.
 */

export { bootstrapKey, type DnsRights, dnsRightsKey } from "./acl/acl-codec.ts";
export {
  type AclEntry,
  type AclKind,
  type AclRecords,
  type AuthMethodEntry,
  aclTitles,
  anonymousSecret,
  anonymousTokenId,
  type BindingRuleEntry,
  bindTypes,
  builtinPolicies,
  type Grants,
  noGrants,
  type PolicyEntry,
  type RoleEntry,
  type TokenEntry,
} from "./acl/acl-model.ts";
export type { AclReads } from "./acl/acl-state.ts";
export { AclSweeper } from "./acl/acl-sweeper.ts";
export { AclWriter, type TokenSpec } from "./acl/acl-writer.ts";
export { allRights, hasExpired, noRights, Rights, rightsWithoutAcls, unknownSecret } from "./acl/rights.ts";
export {
  canonicalNodeName,
  catalogNodeName,
  fabricNodeName,
  type Subject,
  subjectsOfCheck,
  subjectsOfService,
} from "./acl/subjects.ts";
export type { TableWriter } from "./acl/table-writer.ts";
export { dnsTemplate, policyTemplate, policyTemplates, syntheticPolicy } from "./acl/templates.ts";
export { narrowedTokens, tenantTokenProblems } from "./acl/tenant-grants.ts";
export {
  assertLoginShare,
  bindingRulesOfTenants,
  keptRightsRefusal,
  loginShareFix,
  rulesBesideComputedRole,
  rulesThatCompute,
  tenantTokensMax,
} from "./acl/tenant-logins.ts";
export { tenantTemplate } from "./acl/tenant-rules.ts";
export { tokensWithRightsOn, unrestrictedWarnings } from "./acl/tenant-warnings.ts";
export {
  expandToken,
  isReadOnly,
  isValidToken,
  lineageOf,
  TokenRights,
  tenantUses,
  tokenDepthMax,
} from "./acl/token-rights.ts";
export { type AgentDelta, AgentState } from "./agent/agent-state.ts";
export {
  type AgentLimits,
  type CheckDefinition,
  type CheckProbe,
  defaultAgentLimits,
  type ServiceDefinition,
} from "./agent/definition.ts";
export { withoutChangeTime } from "./catalog/change-time.ts";
export { Displacement, underlayOf } from "./catalog/displacement.ts";
export {
  furtherAddresses,
  furtherAddressTag,
  type InstanceNetworks,
  NetworkReach,
} from "./catalog/network-reach.ts";
export { derivedNodeId, planNode } from "./catalog/plan-node.ts";
export type { RegisteredCheck } from "./catalog/plan-registration.ts";
export { assertMeta, planCheck, planService } from "./catalog/plan-registration.ts";
export { type RouterConflict, routerConflicts } from "./catalog/router-conflicts.ts";
export { type SplitService, spansNetworksKey, splitServices } from "./catalog/split-services.ts";
export { syncCheckId } from "./catalog/sync-check.ts";
export { tagFilter } from "./catalog/tag-filter.ts";
export { cleanAddress, cleanName, dnsNameWarning } from "./catalog/typed-names.ts";
export { type Change, type ChangeBatch, type ChangeSubject, changePath } from "./change/change.ts";
export type { ChangeCursor, ChangePosition } from "./change/change-log.ts";
export { checkSchema, nodeSchema, serviceSchema } from "./codec.ts";
export { type Coordinate, coordinateDimensions, distanceSeconds } from "./coordinate/coordinate.ts";
export { nearestFirst, type QueryOrigin, sourceNode } from "./coordinate/proximity.ts";
export { type DeclaredSet, declaredSetsIn, type SetHead, setOfKey, setPartKey } from "./declared-sets.ts";
export { evaluatedGroups } from "./evaluated-groups.ts";
export { isReceiver } from "./event/event-filters.ts";
export { formatGoDuration, parseGoDuration } from "./go-duration.ts";
export {
  type HistoryRule,
  historyAgeDefaultMs,
  historyVersionsDefault,
  type KvVersion,
} from "./history/history-model.ts";
export { HistoryPruner } from "./history/history-pruner.ts";
export { kvAt } from "./history/history-writer.ts";
export { ImportWriter } from "./import/import-writer.ts";
export {
  assertNoRegistrarMeta,
  assertNotReserved,
  balancedAsMeta,
  composeLabels,
  composeName,
  internalRecord,
  isInternal,
  isReservedId,
  isSwarmServicesList,
  nameClaim,
  peerGroupOf,
  peerGroupService,
  projectMeta,
  projectOf,
  registrarMeta,
  reservedUse,
  swarmLabels,
  swarmServicesList,
  taskNameTag,
} from "./internal-records.ts";
export {
  catalogPrefix,
  checkKey,
  clusterPoliciesPrefix,
  committedChangeKey,
  declaredSetsPrefix,
  eventKey,
  heldNamesOf,
  heldNamesPrefix,
  historyKey,
  historyPrefix,
  kvPrefix,
  liveKey,
  livePrefix,
  networkPoliciesPrefix,
  networksPrefix,
  nodeKey,
  nodesPrefix,
  parsePolicyKey,
  policyClusterKey,
  publicAddressPrefix,
  pulseKey,
  queriesPrefix,
  seatsKey,
  serversPrefix,
  serviceAddressPrefix,
  serviceKey,
  setsPrefix,
} from "./keys.ts";
export { expireKeys } from "./kv/expire-keys.ts";
export { storedBytes } from "./kv/kv-index.ts";
export { assertKey, assertRoom, assertValue } from "./kv/kv-writer.ts";
export { registryLimits } from "./limits.ts";
export type { Majority, RevisionNote } from "./majority/majority.ts";
export type { OpenLink, SeatKeeper } from "./majority/seat-keeper.ts";
export {
  addedNameTag,
  addressOfNode,
  areZonesApart,
  type CheckEntry,
  type CheckRecord,
  type CheckStatus,
  type CoordinateEntry,
  type CoordinateRecord,
  containerNameKind,
  containerServiceName,
  defaultZone,
  dottedNamesList,
  type EventEntry,
  type ExternalProbe,
  type FabricIdentity,
  type Indexes,
  isMaintenanceCheck,
  type KvEntry,
  type KvRecord,
  type Locality,
  livenessCheckId,
  type NamedPort,
  type NodeEntry,
  type NodeRecord,
  nodeMaintenanceCheck,
  parseContainerService,
  primaryNameTag,
  type QueryEntry,
  type QueryRecord,
  type Release,
  type ServiceEntry,
  type ServiceInstance,
  type ServiceRecord,
  type SessionBehavior,
  type SessionEntry,
  serviceMaintenancePrefix,
  type TaggedAddress,
  unknownAddress,
  worstStatus,
} from "./model.ts";
export { defineNodeFact, isNodeFact, nodeFactView } from "./node-facts.ts";
export { ClusterPolicyWriter } from "./policy/cluster-policy-writer.ts";
export { assertPolicyCount, assertPolicySize, NetworkPolicyWriter } from "./policy/network-policy-writer.ts";
export { assertOwnerLimits } from "./policy/owner-limits.ts";
export type { CommittedChange } from "./policy/policy-change.ts";
export { PublicAddressBook } from "./public-addresses/address-book.ts";
export type { PublicWish } from "./public-addresses/plan-claim.ts";
export { usableAddresses } from "./public-addresses/public-facts.ts";
export {
  readPublicRecords,
  recordSchema as publicRecordSchema,
  serviceOfOwner,
  serviceOwner,
} from "./public-addresses/public-record.ts";
export { wishOf } from "./public-addresses/service-wish.ts";
export type { Datacenters, LinkedDatacenter } from "./query/datacenters.ts";
export { Failback, failbackLimits } from "./query/failback.ts";
export { type FailoverTarget, failoverPolicyOf, failoverTargets } from "./query/failover-policy.ts";
export { placeQuery } from "./query/query-failover.ts";
export { assertQuery } from "./query/query-rules.ts";
export { queryTopic, runQuery } from "./query/run-query.ts";
export type { RegistryReads } from "./reads.ts";
export { LinearRegex } from "./regex/linear-regex.ts";
export { regexSliceWork } from "./regex/pattern-steps.ts";
export { registrationWarnings } from "./registration-warnings.ts";
export { Registry } from "./registry.ts";
export { RegistryWriter } from "./registry-writer.ts";
export { isResourcePath, providesMeta } from "./resource/resource-paths.ts";
export { routedRanges, routesKey } from "./routes-record.ts";
export { AutopilotSettings } from "./servers/autopilot-settings.ts";
export { pulseLimits } from "./servers/pulse-limits.ts";
export { ServerPresence } from "./servers/server-presence.ts";
export { ServerPulse } from "./servers/server-pulse.ts";
export {
  consulServerPort,
  type ServerEntry,
  type ServerRecord,
  serverService,
} from "./servers/server-record.ts";
export { AddressAssigner, lacksAddress, serviceRangesWrite } from "./service-addresses/address-assigner.ts";
export { drawServiceRanges } from "./service-addresses/address-plan.ts";
export {
  type AskedAt,
  addressRequest,
  asksForPublicAddress,
  balancedService,
  healthyInstance,
  isPublished,
  mainAddressOf,
  type PublicAt,
} from "./service-addresses/balanced-service.ts";
export { withVirtualTag } from "./service-addresses/virtual-tag.ts";
export { expireSessions } from "./session/expire-sessions.ts";
export type { SessionSpec } from "./session/plan-session.ts";
export {
  misplacement,
  type RestoreAction,
  RestorePlanner,
  type RestoreStep,
  restoreActions,
} from "./snapshot/restore-plan.ts";
export {
  type BackupOrigin,
  type LeftOut,
  leftOutText,
  SavedOwners,
  type SavedTenant,
  savedTenants,
  tenantsAt,
  tenantsInStore,
} from "./snapshot/saved-owners.ts";
export { entryKinds, isNamed, type Selection, selectableNames, selectRecords } from "./snapshot/selection.ts";
export { isSnapshotRecord, type SnapshotRecord, snapshotRecords } from "./snapshot/snapshot-records.ts";
export { withNames } from "./snapshot/snapshot-writer.ts";
export { entriesIn, isSameEntry, userEntry } from "./snapshot/user-entries.ts";
export type { AdmittedSync } from "./tenancy/admit-sync.ts";
export type { Growth } from "./tenancy/growth.ts";
export { type DeclaredMember, tenantsOfMember } from "./tenancy/member-tenants.ts";
export { type Openings, tenantOpenings } from "./tenancy/openings.ts";
export { assertTenantRegistrations, ServiceQuotas } from "./tenancy/service-quotas.ts";
export {
  assertCheckTarget,
  assertPlacement,
  assertServiceOfTenant,
  checkRefusal,
  hostOfUrl,
  markOfTenant,
  nomadIdPrefix,
  poolFix,
  sentAddressOf,
  serviceInTenant,
  tenantAt,
  tenantMeta,
  withoutTenantMeta,
} from "./tenancy/tenant-services.ts";
export { missingNode } from "./txn/txn-catalog.ts";
export { isReadOnlyTxn } from "./txn/txn-memory.ts";
export {
  type CatalogVerb,
  catalogVerbs,
  type KvVerb,
  kvVerbs,
  type TxnAnswer,
  type TxnOperation,
  type TxnOutcome,
} from "./txn/txn-model.ts";
export { canonicalUuid, isUuid } from "./uuid.ts";
export { type Topic, topicKey } from "./wait/topic.ts";
export type { Waiter } from "./wait/waiters.ts";
export { waitersMax } from "./wait/waiters.ts";
export {
  type EncryptionSetting,
  encryptionKey,
  encryptionOf,
  hasGuard,
  readEncryption,
  writeEncryption,
} from "./wireguard/encryption-setting.ts";
export { refusedWireguardKey } from "./wireguard/key-claims.ts";
export { wireguardPeerKeys } from "./wireguard/peer-keys.ts";
export { type RelayList, readRelayList, relayListKey } from "./wireguard/relay-list.ts";
export { hasPublicAddress, isPublic, isWireguardKey, type WireguardIdentity } from "./wireguard-identity.ts";
export { writesQueuedMax } from "./write-queue.ts";
export type { KvPutOptions, NodeSync, RegistryWrites } from "./writes.ts";

export const loadClusterPolicyWriter = async () =>
  (await import("./policy/cluster-policy-writer.ts")).ClusterPolicyWriter;
export { preferKey, prefersZone } from "./catalog/preference.ts";

export const loadRouteFaultOf = async () => (await import("./tenancy/traefik-tags.ts")).routeFaultOf;

/** A node that has no services needs none of the rules for tenants. */
export const loadAdmitSync = async () => (await import("./tenancy/admit-sync.ts")).admitSync;
export { heldNameLimits } from "./tenancy/held-name-limits.ts";
export const loadPolicyChange = () => import("./policy/policy-change.ts");
export const loadNameHolder = () => import("./tenancy/name-holder.ts");
export const loadMajority = async () => ({
  ...(await import("./majority/majority.ts")),
  ...(await import("./majority/seat-keeper.ts")),
});
export { assertQueryStaysInTenant } from "./tenancy/tenant-queries.ts";
