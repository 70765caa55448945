/** Times and sizes of a store in Consul. A Consul value has at most 512 KiB, and a log entry is one value. */
export const consulLimits = {
  /** Timeout of a call of the store, including all its requests. */
  requestTimeoutMs: 10_000,
  /** Timeout of one request. */
  attemptTimeoutMs: 3000,
  /** After a timeout, time for the agent to name its leader; then the request is repeated. */
  responseTimeoutMs: 1500,
  /** Timeout of that repeated request. */
  slowTimeoutMs: 60_000,
  /** Duration of a blocking query. */
  waitMs: 30_000,
  /** First delay after a failure; doubles each time. */
  retryMinMs: 50,
  /** Maximum delay. */
  retryMaxMs: 2000,
  /**
   * Size of the transactions in one log entry, as text: a Consul transaction request holds 512 KiB, and base64 adds a
   * third.
   */
  entryBytesMax: 360 * 1024,
  /** Size of a snapshot part, stored in one key. */
  chunkBytesMax: 480 * 1024,
  /** Log entries after which a snapshot is written and the log trimmed. */
  snapshotEntries: 1000,
  /** Interval between two checks of the leases. */
  leasePollMs: 1000,
  /** Maximum gap between two checks; after a longer one the times of all leases start over. */
  leaseGapMaxMs: 5000,
  /** Lifetime of a lease key whose lease is not in the log. */
  leaseStrayMs: 60_000,
} as const;

export type ConsulLimits = { readonly [Name in keyof typeof consulLimits]: number };
