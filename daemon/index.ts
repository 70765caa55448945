/**
 * The interface of the processes for commands: options, logs, pid files and backups. Features also use the `index.ts` of agent/,
 * server/ and process/.
 */
import type { Ip } from "../base/addr/index.ts";
import type { AddressOptions } from "./process/address/host-address.ts";

export {
  type Examination,
  examineHost,
  type HostUses,
  obstacleOf,
  poolWarnings,
} from "../host/index.ts";
export type { NodePath } from "./agent/dataplane/node-paths.ts";
export { journalPath } from "./agent/node/agent-journal.ts";
export { type PurgeOptions, type PurgeRun, purgeParts } from "./agent/node/purge.ts";
export { descriptorShortageIn } from "./process/descriptor-watch.ts";
export { crashNotes, endedProcesses } from "./process/faults/crash-problems.ts";
export { removeCrashRecords } from "./process/faults/crash-record.ts";
export { FaultWatch, recordRefusal } from "./process/faults/fault-watch.ts";
export { covers, type HostPort, isWildcard, parseHostPort, printHostPort } from "./process/host-port.ts";
export type { ProcessLimits } from "./process/limits.ts";
export { LiveSetting } from "./process/live-setting.ts";
export { type LogFormat, type LogLevel, openLog, type ProcessLog, standardError } from "./process/log.ts";
export {
  copiedMachine,
  isCopied,
  keptNodeName,
  machinePaths,
  thisMachine,
  writeMachine,
} from "./process/machine.ts";
export {
  type AgentOptions,
  apiSockets,
  type ClusterOptions,
  cniSocket,
  dockerSocket,
  type HttpsOptions,
  netavarkSocket,
  type ServerOptions,
  type ServiceAccount,
  type WireguardOptions,
} from "./process/options.ts";
export {
  claimRole,
  isSuspended,
  type Role,
  type RunningProcess,
  runningProcesses,
} from "./process/pid-file.ts";
export { supportedListener } from "./process/supported-listener.ts";
export { version } from "./process/version.ts";
export { type AclMode, aclModeOfBackup } from "./server/acl.ts";
export { fullBackup, restoreFullBackup } from "./server/full-backup.ts";
export { memberDirectory, readJoinRecord, runsEtcd } from "./server/replication/join-record.ts";
export type { InspectedMember } from "./server/replication/member/inspected-member.ts";
export { replicatedList } from "./server/replication/server-list.ts";
export type { AdvertisedServer } from "./server/reports/server-directory.ts";
export { listValue } from "./server/shared-settings.ts";

/** Loads the functions that inspect and stop this machine's member of etcd. */
export const loadMember = () => import("./server/replication/member/index.ts");
/** Loads the functions with which a further server asks for its admission. */
export const loadEnlist = () => import("./server/replication/enlist.ts");
export const loadMemberPurge = () => import("./server/replication/purge-member.ts");

/** Returns the address at which an agent on this host would be reached. @throws DAEMON_OPTION_INVALID, ADDR_INVALID_IP */
export async function hostAddress(options: AddressOptions = {}): Promise<Ip> {
  return (await hostAddresses(options))[0];
}

/** Returns that address, and the one of the other family. @throws as `hostAddress` */
export async function hostAddresses(options: AddressOptions = {}): Promise<readonly [Ip, ...Ip[]]> {
  return (await import("./process/address/host-address.ts")).hostAddresses(options);
}
