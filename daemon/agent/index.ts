/**
 * The agent's interface for features. Without a bundle, one import of this file loads every module that it names. It therefore
 * exports only types, and values of modules that every agent loads anyway.
 */

export {
  type AgentContext,
  type AgentHooks,
  type AgentPart,
  agentPart,
  type Purge,
  type PurgeContext,
} from "./agent-part.ts";
export { barrierPart } from "./barrier/part.ts";
export { cniPart } from "./cni/part.ts";
export { ownAddressPart } from "./connection/own-address-part.ts";
export { connectionPart } from "./connection/part.ts";
export { answerByKind, readMessage } from "./connection/questions.ts";
export type { RightsNow } from "./connection/rights-now.ts";
export { ownServerPart, rightsPart } from "./connection/rights-part.ts";
export { ServerAddresses } from "./connection/server-addresses.ts";
export type { ContainerNames } from "./containers/container-names.ts";
export { blocksPart, containerNamesPart, dottedNamesPart } from "./containers/part.ts";
export type { Dataplane } from "./dataplane/dataplane.ts";
export type { FabricView } from "./dataplane/fabric-view.ts";
export type { NodeFacts } from "./dataplane/hooks.ts";
export { isNodeAddress } from "./dataplane/node-address.ts";
export { containerMtu } from "./dataplane/node-endpoints.ts";
export { type NodePath, nodePathsMax } from "./dataplane/node-paths.ts";
export { dataplanePart } from "./dataplane/part.ts";
export { exclusivePrefixes } from "./dataplane/untrusted-nodes.ts";
export { faultOfHidden } from "./dns/guarded-catalog.ts";
export { catalogPart, dnsPart } from "./dns/part.ts";
export { hostWatchLimits } from "./host/limits.ts";
export { descriptorsPart, hostWatchPart, rangesPart } from "./host/part.ts";
export type { RangeWatch } from "./host/range-watch.ts";
export { httpPart } from "./http/part.ts";
export { leavePart } from "./leave/part.ts";
export { memoryPart } from "./memory/part.ts";
export { leasesPrefix, readJson, writeJson } from "./node/agent-journal.ts";
export { journalPart, nodePart, underlayPart } from "./node/part.ts";
export { observationsPart } from "./observations/part.ts";
export type { OwnRecords } from "./own-records/own-records.ts";
export { ownRecordsPart } from "./own-records/part.ts";
export { registrationsPart } from "./registrations/part.ts";
export type { Registrations } from "./registrations/registrations.ts";
export { releasesPart } from "./releases/part.ts";
export { knownServersPart } from "./servers/part.ts";
export { standbyPart } from "./standby/part.ts";
export type { ShownSession } from "./status/node-status.ts";
export { statusPart } from "./status/part.ts";
export type { Owners, TenantHooks } from "./tenants/hooks.ts";
export { tenantServicesPart } from "./tenants/part.ts";
export { tenantReportPart } from "./tenants/report-part.ts";
export const loadDefaultToken = () => import("./http/default-token.ts");
