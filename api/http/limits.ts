/** Limits on the resources that an unauthenticated client can use in the HTTP listener. */
export const defaultHttpLimits = {
  /** Connections per listener; further ones are closed. */
  connectionsMax: 20_000,
  /** Request body; larger ones return 413. */
  bodyBytesMax: 1024 * 1024,
  /** Request headers; larger ones return 431. */
  headerBytesMax: 16 * 1024,
  /** Requests that one connection may send before the current one is answered; beyond it, the connection closes. */
  pipelinedMax: 100,
  /** Time limit of the TLS handshake. */
  handshakeMs: 10_000,
  /** Timeout from the start of a connection or request to the end of its headers. */
  headersTimeoutMs: 10_000,
  /** Timeout until the end of the request body. Responses may take longer. */
  requestTimeoutMs: 60_000,
  /** Idle time after which a connection closes. Clients should close first: many keep an idle connection for 5 minutes. */
  keepAliveMs: 420_000,
  /** The connection closes when the client reads nothing of an answer for this long. */
  streamStallMs: 60_000,
  /** Time for running requests to finish when the listener closes. */
  closeGraceMs: 3000,
};

export type HttpLimits = Readonly<typeof defaultHttpLimits>;

/** Interval at which the files of `--https-cert` and `--https-client-ca` are checked. */
export const httpsRefreshMs = 10_000;
