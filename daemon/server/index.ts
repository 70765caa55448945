/**
 * The server's interface for features. Without a bundle, one import of this file loads every module that it names. It therefore
 * exports only types, and values of modules that every server loads anyway.
 */

export { aclModeKey } from "./acl.ts";
export type { Reply } from "./addresses/agent-questions.ts";
export type { BackupRecord } from "./backups/backup-log.ts";
export { examineBackups } from "./backups/examine-backups.ts";
export { backupsPart } from "./backups/part.ts";
export { barrierPart } from "./barrier/part.ts";
export {
  describePeers,
  type FabricLevel,
  type Peer,
  type UpgradeState,
} from "./fabric-level.ts";
export { machinePart } from "./machine-part.ts";
export { type Migration, recordMigration } from "./migration.ts";
export { admissionPart } from "./parts/admission.ts";
export { apiPart, backendsPart, federationPart, issuerPart } from "./parts/backends.ts";
export { serverClocksPart } from "./parts/clocks.ts";
export { clusterPart } from "./parts/cluster.ts";
export { controlPart, recoveryPart } from "./parts/control.ts";
export { presencePart, singletonsPart } from "./parts/duties.ts";
export { levelPart } from "./parts/level.ts";
export { majorityPart } from "./parts/majority.ts";
export { questionsPart } from "./parts/questions.ts";
export { overviewPart, releasesPart } from "./parts/reports.ts";
export { settingsPart } from "./parts/settings.ts";
export { descriptorsPart, nodeReportsPart, poolsPart, registryPart, storePart } from "./parts/state.ts";
export { tokensPart } from "./parts/tokens.ts";
export { serverWatchPart } from "./parts/watch.ts";
export { serverReleaseComponents } from "./releases.ts";
export { replicationPart } from "./replication/part.ts";
export type { NodeReports } from "./reports/node-reports.ts";
export { type ExpectedServer, labelOf } from "./reports/server-roster.ts";
export type { ServerWatch } from "./reports/server-watch.ts";
export { isLost, isPair, type WatchedMember, type WatchedStore } from "./reports/watched-store.ts";
export { addressPart } from "./server-address.ts";
export { serverName } from "./server-identity.ts";
export { type PolicyChange, type ServerHooks, type ServerPart, serverPart } from "./server-part.ts";
export { assertNoServiceRange, chooseServiceRanges } from "./service-ranges.ts";
export { listValue } from "./shared-settings.ts";
