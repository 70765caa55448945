/**
 * The code that features share with agents and servers. Without a bundle, one import of this file loads every module
 * that it names. It therefore exports only types, and values of modules that both processes load anyway.
 */

export { configurationPart } from "./configuration-part.ts";
export { faultsPart } from "./faults/part.ts";
export {
  cachedEndsMax,
  endedContainersMax,
  fabricStatusLimits,
  observationLimits,
  type ProcessLimits,
  reportLimits,
} from "./limits.ts";
export type { Log } from "./log.ts";
export {
  type AgentOptions,
  type ClusterOptions,
  dockerSocket,
  netavarkSocket,
  type PodNetwork,
  type ServerOptions,
  type ServiceAccount,
  type WireguardOptions,
} from "./options.ts";
export type { ProcessContext } from "./part.ts";
export { certificateFilesPart } from "./status/certificate-files-part.ts";
export { clockRow, type NodeClock, nodeClockShape, serverClockRow } from "./status/clocks.ts";
export { filesPart } from "./status/files-part.ts";
export { nearEnd } from "./status/near-end.ts";
export { fabricProblem, rowProblem } from "./status/row-problem.ts";
export { type FailingRow, failingRows, shortened } from "./status/row-watch.ts";
export {
  type Announced,
  announcedShape,
  announcedShare,
  type LostName,
  lostNamesShape,
  lostNamesShare,
  type NodeStatus,
  nodeStatusShape,
  publicAddressesRow,
  readReport,
  readServerReport,
  serversOwnRow,
  standbyShape,
  standbyShare,
  statusShare,
  type UnreachableServer,
  unreachedShape,
  unreachedShare,
} from "./status/shares.ts";
export { type SwarmNetwork, swarmAnswerShape, swarmQuestion, swarmQuestionShape } from "./swarm-messages.ts";
export type { Teardown } from "./teardown.ts";
export { version } from "./version.ts";
