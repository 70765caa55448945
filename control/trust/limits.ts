/** Lifetimes and limits of certificates and tokens, each with its default. Times are in milliseconds. */
export interface TrustLimits {
  /** Valid join tokens. */
  readonly tokensMax: number;
  /** Nodes that one token can admit. */
  readonly tokenUsesMax: number;
  /** Lifetime of a token. */
  readonly tokenTtlMaxMs: number;
  /** Lifetime of a node's certificate; renewed after two thirds. */
  readonly nodeCertificateMs: number;
  /** Maximum time for which a renewal delays the stop of an agent. */
  readonly renewalWaitMs: number;
  /**
   * Lifetime of an HTTPS certificate; renewed after a quarter.
   *
   * Lifetime of an HTTPS certificate. Its clients see no revocations, so it is no longer than that of a node's own
   * certificate.
   */
  readonly servingCertificateMs: number;
  /** Time after its certificate expired in which a node gets a new one for the same key. */
  readonly returnWithinMs: number;
  /** Time after a rotation in which servers send bridge certificates to nodes that trust only the previous authority. */
  readonly bridgeMs: number;
  /** Maximum duration of a rotation step: by then every node has renewed, or its certificate has expired. */
  readonly rotationStepMs: number;
  /** Maximum length of a signing request; longer ones of unauthenticated clients would cost much CPU. */
  readonly requestCharsMax: number;
}

const dayMs = 24 * 3600_000;

export const trustLimits: TrustLimits = {
  tokensMax: 1000,
  tokenUsesMax: 10_000,
  tokenTtlMaxMs: 30 * dayMs,
  nodeCertificateMs: dayMs,
  renewalWaitMs: 5000,
  servingCertificateMs: dayMs,
  returnWithinMs: 30 * dayMs,
  bridgeMs: 30 * dayMs,
  rotationStepMs: dayMs,
  requestCharsMax: 4096,
};
