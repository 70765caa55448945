/**
 * The certificate of an HTTPS listener and its source. The daemon implements the source with files or with the
 * fabric's authority.
 */

/** All values are PEM. */
export interface ServingCertificate {
  /** The listener's certificate, followed by the intermediate certificates. */
  readonly cert: string;
  readonly key: string;
  /**
   * Clients must present a certificate signed by one of these authorities; absent: no client certificate is
   * requested.
   */
  readonly clientAuthority?: string;
}

export interface CertificateSource {
  /**
   * Calls `apply` before it returns with the current certificate, if there is one, and again with each later one.
   * Returns a function that unsubscribes.
   */
  follow(apply: (certificate: ServingCertificate) => void): () => void;
}
