/** Time limits and sizes for etcd requests. The times are those of a LAN. */
export const etcdLimits = {
  /** Timeout of a call with all its attempts. */
  requestTimeoutMs: 5000,
  /** Timeout of a write that was sent. */
  writeTimeoutMs: 5000,
  /** Time for which such a write still waits after another reply has shown a new leader. */
  afterElectionMs: 750,
  /** The first connection with its name look-up, and a long read from a member that responds to a short one. */
  slowTimeoutMs: 30_000,
  /** One attempt of a call that another member may serve. Doubles with each round over all members. */
  attemptTimeoutMs: 1500,
  /** Time after which a member counts as unreachable. Doubles with each round. */
  connectTimeoutMs: 1000,
  /** Interval of further attempts to connect to an IP address; a name has `slowTimeoutMs`. */
  reconnectMs: 4000,
  /** Time for the answer to a ping, after which the connection to a member ends. */
  pingWaitMs: 3000,
  /** Calls after which a connection gets a successor; it has stream ids for twice as many. */
  connectionCallsMax: 2 ** 29,
  /** Time for which a member that failed is used last. */
  memberPenaltyMs: 2000,
  /** Interval at which a server that uses another member checks whether it can return to its own. */
  returnAfterMs: 5000,
  /** First delay between two rounds over all members; doubles each time. */
  retryMinMs: 50,
  /** Maximum delay. */
  retryMaxMs: 1000,
  /** Time without watch events, and without a probe that confirms the watch, after which Heddle requests a progress notification. */
  silenceProbeMs: 2000,
  /** Time without a response after which the watch is opened at another member. */
  silenceMaxMs: 5000,
  /** Time that a read waits for the watch before it writes the fence key, and before it treats the watch as suspect. */
  fenceAfterMs: 20,
  /** Time that a read waits for the watch before it opens another one. */
  suspectAfterMs: 1000,
  /** Streams for the renewals of leases; those of one stream pass one after the other. */
  leaseStreamsMax: 64,
  /** Keys in the first page of a read, whose size is not known yet. */
  firstPageItems: 48,
  /** Intended size of each further page. */
  pageBytes: 4 * 1024 * 1024,
  /** Maximum size of a page; a larger one is read again with fewer keys. */
  pageBytesMax: 64 * 1024 * 1024,
  /** Maximum number of keys per page. etcd counts all remaining keys for each page, so short pages take quadratic time. */
  pageItemsMax: 25_000,
  /** Maximum size of the changes in one message of the watch; instead of larger ones, the server loads the state. */
  watchBytesMax: 64 * 1024 * 1024,
  /** Maximum size of any other reply. */
  answerBytesMax: 256 * 1024 * 1024,
} as const;

/**
 * The round trips by which limits grow, where a round trip is the time of a small linearizable read. A member that has failed
 * gets few, because calls wait for each such member in turn.
 */
export const etcdRoundTrips = {
  requestTimeoutMs: 16,
  writeTimeoutMs: 4,
  afterElectionMs: 4,
  attemptTimeoutMs: 8,
  connectTimeoutMs: 2,
  pingWaitMs: 16,
  memberPenaltyMs: 16,
  silenceMaxMs: 16,
  fenceAfterMs: 1,
  suspectAfterMs: 8,
} as const;

export type EtcdLimits = { readonly [Name in keyof typeof etcdLimits]: number };
