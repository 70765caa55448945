/** The processes: agent, server, and both in one. */
export { definitionLookMs } from "./definitions/definition-folder.ts";
export { definitionFilesMax } from "./definitions/read-folder.ts";
export { socketLookMs } from "./docker/plugin-socket.ts";
export { releaseLimits } from "./flows/release-log.ts";
export { poolWarnings } from "./host/pool-warnings.ts";
export { httpsRefreshMs } from "./http/pem-files.ts";
export { handOverMs } from "./http/shared-ports.ts";
export { agentTokensMax, tokenTtlMs } from "./link/node-rights.ts";
export { viewCatalogLimits } from "./names/view-catalog.ts";
export { hostStateJournal, journalPath, openAgentJournal } from "./node/agent-journal.ts";
export { aliasNodesMax } from "./node/aliases.ts";
export { hostChangeLimits } from "./node/limits.ts";
export { type NodePath, nodePathsMax } from "./node/node-paths.ts";
export { type PurgeOptions, planPurge, purge } from "./node/purge.ts";
export { assertMayRollBack, rollBack } from "./node/rollback.ts";
export { policyMembersWaitMs } from "./policy/node-policies.ts";
export { descriptorShortageIn } from "./process/descriptor-watch.ts";
export { type HostPort, parseHostPort, printHostPort } from "./process/host-port.ts";
export { resourceLimits } from "./process/limits.ts";
export { LiveSetting } from "./process/live-setting.ts";
export { type Log, type LogLevel, openLog, type ProcessLog } from "./process/log.ts";
export {
  type AgentOptions,
  apiSockets,
  cniSocket,
  controlSocket,
  dockerSocket,
  type HttpsOptions,
  netavarkSocket,
  type ServerOptions,
} from "./process/options.ts";
export { claimRole, type Role, type RunningProcess, runningProcesses } from "./process/pid-file.ts";
export { version } from "./process/version.ts";
export { restoreWhole, wholeBackup } from "./servers/whole-backup.ts";
export { startAgent, startServer, startUp } from "./start.ts";
export {
  type Examination,
  examineHost,
  type HostUses,
  hostWatchLimits,
} from "./surroundings/index.ts";
export { traceLimits } from "./trace/admission.ts";
export { traceProbeMs } from "./trace/live.ts";
export type { UpOptions } from "./up.ts";
export type { WireguardOptions } from "./wireguard/node-wireguard.ts";
