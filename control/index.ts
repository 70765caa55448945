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
export { isRejection } from "./agent/unavailable.ts";
export { storeViewCache } from "./agent/view-cache.ts";
export type { ViewChange, ViewHandle } from "./agent/view-handle.ts";
export type { AgentIdentity } from "./agent-identity.ts";
export { Federation } from "./federation/federation.ts";
export { failoversPrefix, federationPrefix } from "./federation/federation-records.ts";
export { datacenterViews, type RemoteViewItem } from "./federation/federation-views.ts";
export { type LinkLimits, linkLimits } from "./federation/limits.ts";
export type { AdmittedDatacenter, LinkStatus, LinkSummary } from "./federation/link-status.ts";
export { exportedName, type LinkStore, linkTokenSpec } from "./federation/link-store.ts";
export { isSocket, splitHostPort } from "./grpc/address.ts";
export {
  actionOf,
  type ForwardedResponse,
  type HttpHandler,
  type HttpHeaders,
  inParts,
} from "./http-exchange.ts";
export { type ControlServerLimits, controlClientLimits, controlServerLimits } from "./limits.ts";
export { previousCapabilities } from "./release/previous-release.ts";
export type { OtherServers } from "./server/calls/other-servers.ts";
export type { PoolService } from "./server/calls/pool-service.ts";
export {
  ControlServer,
  type ControlServerEvent,
  type ControlServerOptions,
} from "./server/control-server.ts";
export type { ReceivedReport } from "./server/session/session-events.ts";
export { whenGroupsReported } from "./server/views/group-progress.ts";
export {
  addressesOfServer,
  advertisedAddressShape,
  firstRoute,
  ipOf,
  isForeignPrivate,
  keyOfServer,
  onlyServer,
  placeAmong,
  placeOfServer,
  routesTo,
  type ServerPlace,
  serverPlaceShape,
  sharesFamily,
} from "./server-routes.ts";
export {
  AgentTrust,
  type AgentTrustEvent,
  type ClusterProof,
} from "./trust/agent-trust.ts";
export { createKeyPair, fabricOfAuthorities } from "./trust/authority.ts";
export { AuthorityRotation } from "./trust/authority-rotation.ts";
export { stepOf, trustedAuthorities, waitedFor } from "./trust/authority-state.ts";
export { CertificateIssuer } from "./trust/certificate-issuer.ts";
export { invalidCertificates } from "./trust/certificate-keeper.ts";
export { ClusterMembers, clusterRefused } from "./trust/cluster-members.ts";
export { authorityOfToken, isPassingRefusal } from "./trust/enrollment.ts";
export { EphemeralNodes, type EphemeralRecord, type Evict, isEphemeral } from "./trust/ephemeral-nodes.ts";
export { firstTrustedServer, type TrustedServer } from "./trust/first-trusted-server.ts";
export { certifiedIdentity, saveIdentity } from "./trust/identity-files.ts";
export { fingerprintOf, isServerToken, parseServerToken, parseToken } from "./trust/join-token.ts";
export type { TokenRecord } from "./trust/join-tokens.ts";
export { ephemeralTokensPrefix } from "./trust/keys.ts";
export { trustLimits } from "./trust/limits.ts";
export { linkOfHolder } from "./trust/link-holder.ts";
export { askAsMember, askForSource, sourceOf } from "./trust/observed-source.ts";
export { isEphemeralIdentity } from "./trust/peer-identity.ts";
export { askToAdmitServer, type JoiningServer } from "./trust/server-admission.ts";
export {
  ServingCertificateRenewal,
  type ServingCertificateRenewalOptions,
} from "./trust/serving-certificate.ts";
export {
  joinNames,
  namesOfNode,
  namesOfServer,
  ownNodeAddress,
  type ServingNames,
} from "./trust/serving-names.ts";
export type { TrustSummary } from "./trust/trust-summary.ts";
export {
  authoritiesItem,
  type BalancedInstanceItem,
  type BalancedServiceItem,
  fabricView,
  type GroupProgressItem,
  groupProgressKey,
  instanceItemKey,
  type KeyViewItem,
  type NodeListItem,
  type NodeViewItem,
  overflowKey,
  type QueryViewItem,
  type ReverseViewItem,
  reverseItem,
  type ServiceViewItem,
  serviceAddressesView,
  serviceAddressView,
  serviceRangesItem,
  trustView,
  wireguardPeersView,
} from "./view-items.ts";

export const loadOtherServers = async () => (await import("./server/calls/other-servers.ts")).OtherServers;
