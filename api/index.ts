/** Public API of this module: Consul-compatible routes, Heddle's own routes, the HTTP listener and a client. */

export {
  everybody,
  type OpenUse,
  type RightsSource,
  type ServerAcl,
  secretOfRequest,
} from "./access/access.ts";
export { seesCheck } from "./access/guarded-reads.ts";
export { hiddenName, readableEntries, withReadableSentences } from "./access/hidden-services.ts";
export { fromNode, fromNodeHeaders, fromPort, rightsAtSocket } from "./access/senders.ts";
export { unobservedReason } from "./access/tenant-addresses.ts";
export type { ContainerTarget, ServiceContainers } from "./access/tenant-agent.ts";
export { TenantTurns } from "./access/tenant-turns.ts";
export type { AgentBackend, SelfInfo } from "./agent/agent-backend.ts";
export type { ApiOptions, ServerBackends } from "./api-options.ts";
export { boundedWaitMs } from "./blocking/long-polls.ts";
export { BlockingRead } from "./client/blocking-read.ts";
export type { ClientTls } from "./client/client.ts";
export {
  type ApiAddress,
  ApiClient,
  type ApiClientOptions,
  assertDone,
  type ClientResponse,
  isFiltered,
  parseApiAddress,
} from "./client/client.ts";
export { flowNotes, flowsFollowMs } from "./client/flow-notes.ts";
export { readCatalogService } from "./consul/body/catalog-body.ts";
export { locatedError } from "./consul/body/definition-error.ts";
export type { DefinitionFile, FileDefinition } from "./consul/body/definition-file.ts";
export { readCheck, readService } from "./consul/body/service-body.ts";
export { filterDepthMax } from "./consul/filter/expression.ts";
export { readToken } from "./consul/json/acl-json.ts";
export { readQuery } from "./consul/json/query-json.ts";
export { readSession } from "./consul/json/session-json.ts";
export type { MesosBackend } from "./consul/mesos-backend.ts";
export type { AgentTokenBackend } from "./consul/routes/acl/agent-token.ts";
export type { LogEntry } from "./consul/routes/monitor.ts";
export {
  assertSnapshotSize,
  packForRestore,
  packSnapshot,
  unpackSnapshot,
} from "./consul/snapshot/archive.ts";
export { type Snapshot, tenantsOf } from "./consul/snapshot/snapshot.ts";
export { Spool } from "./consul/snapshot/spool.ts";
export { createApi } from "./create-api.ts";
export type {
  AddressBackend,
  AddressHolder,
  ContainerFilter,
  ContainerList,
  NodeDetails,
} from "./heddle/addresses.ts";
export type { BackupBackend, BackupOutcome, RestoreRequest, RestoreResult } from "./heddle/backups.ts";
export { networkSpec } from "./heddle/fabric.ts";
export type {
  AuthorityBackend,
  AuthorityStatus,
  CountedPool,
  FabricBackend,
  JoinTokenInfo,
  LocalBackend,
  NewJoinToken,
  ProcessStatus,
  RecoveryBackend,
  RecoveryReport,
  Relays,
  TrustBackend,
} from "./heddle/fabric-backend.ts";
export {
  type FabricProblem,
  type FabricStatus,
  fabricStatusPath,
  fabricStatusShape,
  type ProblemKind,
  type ProblemPlace,
  problemCode,
} from "./heddle/fabric-status.ts";
export {
  type Flow,
  type FlowEnd,
  type FlowFilter,
  type Flows,
  type FlowsRequest,
  flowFilterShape,
  flowShape,
  flowsShownMax,
  type LabelledContainer,
  labelledContainerShape,
  type RefusalCount,
  refusalCountShape,
} from "./heddle/flows.ts";
export type { KvVersionShape } from "./heddle/kv.ts";
export { attachedContainers, type Container, type NamedLease } from "./heddle/lease-shapes.ts";
export type { Leave, LeftNode } from "./heddle/leave.ts";
export { type Operation, operation } from "./heddle/operation.ts";
export type { RightsAnswer } from "./heddle/rights.ts";
export type { ClusterBackend, ServerList } from "./heddle/servers.ts";
export type { SettleResult } from "./heddle/settle.ts";
export {
  type CheckShape,
  type FabricNode,
  type InstanceShape,
  type KvShape,
  models,
  nodeOf,
} from "./heddle/shapes.ts";
export {
  type Trace,
  type TraceCaller,
  type TraceHop,
  type TraceRequest,
  traceEndShape,
  traceHopShape,
} from "./heddle/trace.ts";
export {
  type BarrierBackend,
  type BarrierRequest,
  type BarrierResult,
  barrierPath,
  barrierTimeoutMs,
} from "./heddle/wait.ts";
export { BodyFields } from "./http/body-fields.ts";
export type { CertificateSource, ServingCertificate } from "./http/certificate-source.ts";
export { guardHost, guardPosts } from "./http/host-guard.ts";
export { HttpServer } from "./http/http-server.ts";
export { defaultHttpLimits, type HttpLimits, httpsRefreshMs } from "./http/limits.ts";
export { clientAddressHeader } from "./http/origin.ts";
export { PemFiles } from "./http/pem-files.ts";
export {
  type ApiHandler,
  type ApiRequest,
  type ApiResponse,
  changed,
  empty,
  isByteStream,
  isStreamed,
  pathOf,
  plainText,
} from "./http/request.ts";
export { secretOfClient } from "./http/request-client.ts";
export { RequestShares } from "./http/request-shares.ts";
export { json } from "./http/route.ts";
export { lazyApi } from "./lazy-api.ts";
export {
  counter,
  durations,
  gauge,
  type Labels,
  type Measured,
  type Meter,
  type Metric,
} from "./metrics/metric.ts";
export { ResponseTimes } from "./metrics/response-times.ts";
export type { SourceFailure, SourceValue } from "./ui/page-sources.ts";
export { withPage } from "./ui/with-page.ts";

/** Loads the reader of definition files, which an agent without such files does not need. */
export const loadDefinitionReader = () => import("./consul/body/definition-file.ts");
export {
  type ComponentStatus,
  failedRow,
  problemKinds,
  problemRows,
  shownRow,
  statusRow,
} from "./heddle/status-row.ts";
export const loadCheckTargets = () => import("./access/check-targets.ts");

/** Only an unfinished upgrade needs it. */
export const loadOpenAccess = () => import("./access/open-access.ts");
