/**
 * Settings of node:http2 for calls between Heddle's processes. Its defaults suit a public web server, and lie below
 * Heddle's own limits on calls and messages.
 *
 * Source: Node's doc/api/http2.md; `nghttp2_option_set_stream_reset_rate_limit`.
 */
export const grpcLimits = {
  /**
   * Timeout for the lookup of a server's name.
   *
   * glibc tries three name servers twice, for 5 s each.
   */
  lookupTimeoutMs: 30_000,
  /**
   * Unread data from a server, per call and per connection. The default of 64 KiB allows 0.6 MB/s at 100 ms. Servers
   * keep that default: it bounds their memory per agent, and the data in front of an agent's heartbeat.
   */
  callWindowBytes: 1024 * 1024,
  /** The same for all calls of a connection. */
  connectionWindowBytes: 4 * 1024 * 1024,
} as const;

/** High enough never to apply: the number of calls and the size of their messages are limited already. */
export const sessionMemoryMiB = 16 * 1024;

/**
 * Cancelled calls per second and connection. An agent cancels one whenever a client gives up a blocking query, so this
 * is more than it can forward.
 */
export const cancellationsPerSecond = 100_000;
