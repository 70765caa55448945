/** Public API of this module: Consul-compatible routes, Heddle's own routes, the HTTP listener and a client. */

export { everybody, type RightsSource, type ServerAcl, secretOfRequest } from "./access/access.ts";
export { loginLimits } from "./access/login/verifier.ts";
export type { AgentBackend, SelfInfo } from "./agent/agent-backend.ts";
export type { ApiOptions } from "./api-options.ts";
export { BodyFields, bodyDepthMax } from "./body/body-fields.ts";
export {
  type DefinitionFile,
  definitionDepthMax,
  type FileDefinition,
  locatedError,
  readDefinitions,
} from "./body/definition-file.ts";
export { readCheck, readService } from "./body/service-body.ts";
export {
  type ApiAddress,
  ApiClient,
  type ApiClientOptions,
  assertDone,
  type ClientResponse,
  clientTimeoutMs,
  parseApiAddress,
} from "./client.ts";
export { BlockingRead } from "./client-blocking-read.ts";
export { createApi } from "./create-api.ts";
export type {
  AuthorityBackend,
  AuthorityStatus,
  ComponentStatus,
  FabricBackend,
  FabricNode,
  JoinTokenInfo,
  LocalBackend,
  NewJoinToken,
  ProcessStatus,
  RecoveryBackend,
  RecoveryReport,
  Relays,
  TrustBackend,
} from "./fabric-backend.ts";
export { fanoutLimits } from "./fanout/limits.ts";
export { filterCharsMax, filterDepthMax } from "./filter/expression.ts";
export type { BgpBackend, BgpPeerShape } from "./heddle/bgp.ts";
export { needsMax } from "./heddle/discover.ts";
export { heartbeatMs, streamsMax } from "./heddle/event-stream.ts";
export type { PolicyBackend } from "./heddle/policy.ts";
export type { RightsAnswer } from "./heddle/rights.ts";
export { nodeOf } from "./heddle/shapes.ts";
export {
  type Trace,
  type TraceHop,
  type TraceRequest,
  traceEndShape,
  traceHopShape,
} from "./heddle/trace.ts";
export { guardHost } from "./host-guard.ts";
export {
  defaultHttpLimits,
  type HttpAddress,
  type HttpLimits,
  HttpServer,
  type HttpServerOptions,
} from "./http/index.ts";
export { waitDefaultMs, waitMaxMs } from "./long-polls.ts";
export type { MesosBackend } from "./mesos-backend.ts";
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
export { clientAddressHeader } from "./near.ts";
export { agentStreamsMax } from "./operator/agent-streams.ts";
export {
  type ApiHandler,
  type ApiRequest,
  type ApiResponse,
  type ByteStream,
  isByteStream,
  isStreamed,
} from "./request.ts";
export type { AgentTokenBackend } from "./routes/acl/agent-token.ts";
export { type LogEntry, logQueueBytesMax } from "./routes/monitor.ts";
export { profileSecondsMax } from "./routes/profile.ts";
export { txnBytesMax } from "./routes/txn.ts";
export { packSnapshot, snapshotBytesMax, unpackSnapshot } from "./snapshot/archive.ts";
export type { CertificateSource, ServingCertificate } from "./tls/certificate-source.ts";
export type { ClientTls } from "./tls/client-tls.ts";
export { warningsMax } from "./warnings.ts";
