/** Limits on the resources that an unauthenticated client can use in the HTTP listener. */
export interface HttpLimits {
  /** Connections per listener; further ones are closed. */
  readonly connectionsMax: number;
  /** Request body; larger ones return 413. */
  readonly bodyBytesMax: number;
  /** Request headers; larger ones return 431. */
  readonly headerBytesMax: number;
  /** Requests that one connection may send before the current one is answered; beyond it, the connection closes. */
  readonly pipelinedMax: number;
  /** Time limit of the TLS handshake. */
  readonly handshakeMs: number;
  /** Timeout from the start of a connection or request to the end of its headers. */
  readonly headersTimeoutMs: number;
  /** Timeout until the end of the request body. Responses may take longer. */
  readonly requestTimeoutMs: number;
  /** Idle time after which a connection closes. Clients should close first: many keep an idle connection for 5 minutes. */
  readonly keepAliveMs: number;
  /** The connection closes when the client reads nothing of an answer for this long. */
  readonly streamStallMs: number;
  /** Time for running requests to finish when the listener closes. */
  readonly closeGraceMs: number;
}

export const defaultHttpLimits: HttpLimits = {
  connectionsMax: 20_000,
  bodyBytesMax: 1024 * 1024,
  headerBytesMax: 16 * 1024,
  pipelinedMax: 100,
  handshakeMs: 10_000,
  headersTimeoutMs: 10_000,
  requestTimeoutMs: 60_000,
  keepAliveMs: 420_000,
  streamStallMs: 60_000,
  closeGraceMs: 3000,
};

/** Interval at which the files of `--https-cert` and `--https-client-ca` are checked. */
export const httpsRefreshMs = 10_000;
