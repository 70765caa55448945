/** Limits of the web page's event stream. */
export const pageLimits = {
  /** Event streams of web pages per process; further ones return 429. A hidden tab has none. */
  pagesMax: 64,
  /** Routes that one stream follows. */
  sourcesMax: 16,
  /** Size of one response that a stream passes on. */
  responseBytesMax: 16 * 1024 * 1024,
  /** Pause before a stream reads a route again. It grows for slow and long responses. */
  pollMs: 2000,
  /** Time limit of one read, in addition to the wait of a blocking query. */
  readTimeoutMs: 15_000,
  /** Interval of heartbeats. The page reports a lost stream after three missing ones. */
  heartbeatMs: 5000,
} as const;
