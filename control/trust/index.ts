/**
 * Authentication of nodes and servers: the fabric's certificate authority, join tokens, certificates, and their
 * verification.
 */
export { AgentTrust, type AgentTrustEvent, authorityOfToken, type ClusterProof } from "./agent-trust.ts";
export { fabricOfAuthorities } from "./authority.ts";
export { AuthorityRotation } from "./authority-rotation.ts";
export { stepOf, trustedAuthorities, waitedFor } from "./authority-state.ts";
export { CertificateIssuer } from "./certificate-issuer.ts";
export { ClusterMembers, type ClusterNode, clusterRefused } from "./cluster-members.ts";
export { certifiedIdentity, certifiedNode } from "./identity-files.ts";
export type { IssuedRecord } from "./issued.ts";
export { fingerprintOf, isServerToken, parseServerToken, parseToken } from "./join-token.ts";
export type { TokenRecord, TokenSpec } from "./join-tokens.ts";
export { authorityKey } from "./keys.ts";
export { trustLimits } from "./limits.ts";
export { assertOwnName } from "./node-name.ts";
export { identityOf, type PeerIdentity, parseIdentity, printIdentity } from "./peer-identity.ts";
export { Revocations } from "./revocations.ts";
export { askToAdmitServer, type JoiningServer } from "./server-admission.ts";
export type { ServerTls } from "./server-tls.ts";
export { checkServerToken, spendServerToken } from "./server-tokens.ts";
export { ServingCertificateRenewal, type ServingCertificateRenewalOptions } from "./serving-certificate.ts";
export { joinNames, namesOfNode, namesOfServer, type ServingNames } from "./serving-names.ts";
export { type Admission, TlsListener, tlsListenerLimits } from "./tls-listener.ts";
export { type TrustSummary, trustSummary } from "./trust-summary.ts";
