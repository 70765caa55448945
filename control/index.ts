/** The control protocol between agents and servers: sessions, views, registrations, block claims, forwarded requests. */

export { askOtherNode } from "./agent/ask-node.ts";
export type {
  ControlClientOptions,
  ControlEvent,
  ControlState,
  JoinedNodeLease,
  ServerWelcome,
} from "./agent/client-contract.ts";
export { controlBlockSource, relinquishNodeLease } from "./agent/control-block-source.ts";
export { ControlClient } from "./agent/control-client.ts";
export { forwardWithoutSession, withOwnChannel } from "./agent/own-channel.ts";
export type { RegistrationSource } from "./agent/registration-sync.ts";
export { reportDeparture } from "./agent/report-departure.ts";
export { fixedServers, type ServerList } from "./agent/server-choice.ts";
export { storeViewCache } from "./agent/view-cache.ts";
export type { ViewChange, ViewHandle } from "./agent/view-handle.ts";
export type { AgentIdentity } from "./agent-identity.ts";
export * from "./federation/index.ts";
export { isSocket, splitHostPort } from "./grpc/address.ts";
export {
  actionOf,
  type ForwardedResponse,
  type HttpHandler,
  type HttpHeaders,
  inParts,
} from "./http-exchange.ts";
export { type ControlServerLimits, controlClientLimits, controlServerLimits } from "./limits.ts";
export * from "./release/index.ts";
export type { OtherServers } from "./server/calls/other-servers.ts";
export type { PoolService } from "./server/calls/pool-service.ts";
export {
  ControlServer,
  type ControlServerEvent,
  type ControlServerOptions,
} from "./server/control-server.ts";
export type { ClusterReview } from "./server/listen/secure-listener.ts";
export type { ReceivedReport } from "./server/session/session-events.ts";
export { whenGroupsReported } from "./server/views/group-progress.ts";
export {
  AgentTrust,
  type AgentTrustEvent,
  AuthorityRotation,
  askToAdmitServer,
  authorityOfToken,
  CertificateIssuer,
  ClusterMembers,
  type ClusterProof,
  certifiedIdentity,
  certifiedNode,
  clusterRefused,
  fabricOfAuthorities,
  fingerprintOf,
  isServerToken,
  type JoiningServer,
  joinNames,
  namesOfNode,
  namesOfServer,
  parseServerToken,
  parseToken,
  ServingCertificateRenewal,
  type ServingCertificateRenewalOptions,
  type ServingNames,
  stepOf,
  type TokenRecord,
  type TrustSummary,
  trustedAuthorities,
  trustLimits,
  waitedFor,
} from "./trust/index.ts";
export {
  authoritiesItem,
  type BalancedInstanceItem,
  type BalancedServiceItem,
  fabricView,
  type GroupProgressItem,
  groupProgressKey,
  hostAddressesView,
  type KeyViewItem,
  type NodeListItem,
  type NodeViewItem,
  overflowKey,
  peersView,
  type QueryViewItem,
  type ReverseViewItem,
  type ServiceViewItem,
  serviceAddressesView,
  serviceAddressView,
  serviceRangesItem,
  trustView,
} from "./view-items.ts";

export const loadOtherServers = async () => (await import("./server/calls/other-servers.ts")).OtherServers;
