/** The processes: agent, server, and both in one. */

export {
  type Examination,
  examineHost,
  type HostUses,
  poolWarnings,
} from "../host/index.ts";
export type { WithdrawnPrefixes } from "./agent/bgp/bgp-component.ts";
export { agentTokensMax, tokenTtlMs } from "./agent/connection/node-rights.ts";
export { type NodePath, nodePathsMax } from "./agent/dataplane/node-paths.ts";
export { viewCatalogLimits } from "./agent/dns/view-catalog.ts";
export { socketPollMs } from "./agent/docker/plugin-socket.ts";
export { releaseLimits } from "./agent/flows/release-log.ts";
export { hostWatchLimits } from "./agent/host/limits.ts";
export { hostChangeLimits } from "./agent/node/limits.ts";
export { planPurge, purge } from "./agent/node/purge.ts";
export { assertMayRollBack, rollBack } from "./agent/node/rollback.ts";
export { failingPathsMax, type PathsDetails, type ProbedNode } from "./agent/paths/paths-component.ts";
export { policyMembersWaitMs } from "./agent/policy/node-policies.ts";
export { aliasNodesMax } from "./agent/registrations/aliases.ts";
export { definitionPollMs } from "./agent/registrations/definition-folder.ts";
export { definitionFilesMax } from "./agent/registrations/read-folder.ts";
export { traceLimits } from "./agent/trace/admission.ts";
export { traceProbeMs } from "./agent/trace/live.ts";
export { descriptorShortageIn } from "./process/descriptor-watch.ts";
export { type HostPort, parseHostPort } from "./process/host-port.ts";
export { httpsRefreshMs } from "./process/http/pem-files.ts";
export { handOverMs } from "./process/http/shared-ports.ts";
export { fabricStatusLimits, type ProcessLimits, reportLimits, resourceLimits } from "./process/limits.ts";
export { LiveSetting } from "./process/live-setting.ts";
export {
  type Log,
  type LogFormat,
  type LogLevel,
  openLog,
  type ProcessLog,
  standardError,
} from "./process/log.ts";
export {
  type AgentOptions,
  apiSockets,
  cniSocket,
  dockerSocket,
  type HttpsOptions,
  netavarkSocket,
  type ServerOptions,
  type WireguardOptions,
} from "./process/options.ts";
export { claimRole, type Role, type RunningProcess, runningProcesses } from "./process/pid-file.ts";
export { version } from "./process/version.ts";
export { fullBackup, restoreFullBackup } from "./server/full-backup.ts";
export { startAgent, startServer, startUp } from "./start.ts";
