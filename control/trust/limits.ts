/** Lifetimes and limits of certificates and tokens, each with its default. Times are in milliseconds. */
const dayMs = 24 * 3600_000;

export const trustLimits = {
  /** Valid join tokens. */
  tokensMax: 1000,
  /** Addresses of servers in a join line. */
  lineAddressesMax: 32,
  /** Nodes that one token can admit. */
  tokenUsesMax: 10_000,
  /** Lifetime of a token. */
  tokenTtlMaxMs: 30 * dayMs,
  /** Joins that one ephemeral token can admit; also the default. */
  ephemeralUsesMax: 1_000_000,
  /** Lifetime of an ephemeral token. */
  ephemeralTtlMaxMs: 3650 * dayMs,
  /** Rotations of the authority that an ephemeral token survives. */
  successionsMax: 128,
  /** Time after its admission in which an ephemeral node counts as alive, although it has not connected yet. */
  firstSessionMs: 60_000,
  /** Time after which an ephemeral node that has never connected is forgotten. */
  unconnectedMaxMs: 5 * 60_000,
  /** Lifetime of a node's certificate; renewed after two thirds. */
  nodeCertificateMs: dayMs,
  /** Maximum time for which a renewal delays the stop of an agent. */
  renewalWaitMs: 5000,
  /**
   * Lifetime of an HTTPS certificate; renewed after a quarter.
   *
   * Lifetime of an HTTPS certificate. Its clients see no revocations, so it is no longer than that of a node's own
   * certificate.
   */
  servingCertificateMs: dayMs,
  /** Time after its certificate expired in which a node gets a new one for the same key. */
  returnWithinMs: 30 * dayMs,
  /** Time after a rotation in which servers send bridge certificates to nodes that trust only the previous authority. */
  bridgeMs: 30 * dayMs,
  /** Maximum duration of a rotation step: by then every node has renewed, or its certificate has expired. */
  rotationStepMs: dayMs,
  /** Maximum length of a signing request; longer ones of unauthenticated clients would cost much CPU. */
  requestCharsMax: 4096,
};

export type TrustLimits = Readonly<typeof trustLimits>;
