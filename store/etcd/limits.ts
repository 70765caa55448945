/** Time limits and sizes for etcd requests. */
export const etcdLimits = {
  /** A call including all its attempts. */
  requestTimeoutMs: 5000,
  /** The first connection with its name look-up, and a long read from a member that responds to a short one. */
  slowTimeoutMs: 30_000,
  /** One attempt of a call that another member may serve. Doubles with each round over all members. */
  attemptTimeoutMs: 1500,
  /** Time after which a member counts as unreachable. Doubles with each round. */
  connectTimeoutMs: 1000,
  /** Interval of further attempts to connect to an IP address; a name has `slowTimeoutMs`. */
  reconnectMs: 4000,
  /** Time for which a member that failed is used last. */
  memberPenaltyMs: 2000,
  /** Delay between two rounds over all members; doubles from the minimum to the maximum. */
  retryMinMs: 50,
  retryMaxMs: 1000,
  /** Silence of the watch after which a progress request is sent, and after which the watch counts as lost. */
  silenceProbeMs: 2000,
  silenceMaxMs: 5000,
  /** Time that a read waits for the watch before it writes the fence key, and before it treats the watch as suspect. */
  fenceAfterMs: 20,
  suspectAfterMs: 1000,
  /** Maximum size of a reply. */
  answerBytesMax: 256 * 1024 * 1024,
  /** Maximum number of keys per read. */
  pageItemsMax: 1000,
} as const;

export type EtcdLimits = { readonly [Name in keyof typeof etcdLimits]: number };
