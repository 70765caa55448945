/**
 * Authentication of nodes and servers: the fabric's certificate authority, join tokens, certificates, and their
 * verification.
 */
export { AgentTrust, type AgentTrustEvent, type AgentTrustOptions } from "./agent-trust.ts";
export { AuthorityRotation, type AuthorityRotationOptions } from "./authority-rotation.ts";
export {
  type AuthorityState,
  type RotationStep,
  stepOf,
  trustedAuthorities,
  waitedFor,
} from "./authority-state.ts";
export { CertificateIssuer, type IssuedCertificate } from "./certificate-issuer.ts";
export { certifiedNode } from "./identity-files.ts";
export type { IssuedRecord } from "./issued.ts";
export { fingerprintOf, parseToken } from "./join-token.ts";
export type { TokenRecord, TokenSpec } from "./join-tokens.ts";
export { authorityKey } from "./keys.ts";
export { type TrustLimits, trustLimits } from "./limits.ts";
export { assertOwnName } from "./node-name.ts";
export { identityOf, type PeerIdentity, parseIdentity, printIdentity } from "./peer-identity.ts";
export { Revocations } from "./revocations.ts";
export { type ServerTls, serverName } from "./server-tls.ts";
export { ServingCertificateRenewal, type ServingCertificateRenewalOptions } from "./serving-certificate.ts";
export { joinNames, namesOfNode, namesOfServer, type ServingNames } from "./serving-names.ts";
export {
  type Admission,
  TlsListener,
  type TlsListenerLimits,
  tlsListenerLimits,
} from "./tls-listener.ts";
export { type TrustSummary, trustSummary } from "./trust-summary.ts";
