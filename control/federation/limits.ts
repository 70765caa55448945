/** Limits of links between datacenters, each with its default. docs/reference/limits.md lists those that users meet. */
export const linkLimits = {
  /** Links to other datacenters. */
  linksMax: 64,
  /** Server addresses that the operator gives a link, and servers that it learns. */
  linkServersMax: 8,
  /** Exported names; `*` counts as one. */
  exportsMax: 1000,
  /** Servers of other datacenters that follow one server. */
  linkSessionsMax: 1024,
  /** Exports of one link, as JSON. Above it the link breaks and reports why. */
  linkCopyBytesMax: 64 * 2 ** 20,
  /** Interval at which a copy is confirmed. */
  linkHeartbeatMs: 500,
  /** Age at which a link counts as broken. */
  linkStaleAfterMs: 2000,
  /** Age at which a copy stops answering, and a silent reader is disconnected. */
  linkKeepMs: 60_000,
  /** Time without data before the next server is tried. */
  linkSilenceMs: 5000,
  /** First timeout for a TCP connection; 4 s after an expiry. */
  linkConnectMs: 2000,
  /** Minimum interval between connections to one server. */
  linkRetryMs: 500,
  /** Minimum interval between renewals, and between attempts of a refused link. */
  linkRenewRetryMs: 10_000,
  /** Interval at which a server checks that it reaches the other datacenter's servers. */
  linkProbeMs: 60_000,
  /** Consecutive failed checks after which the status counts such a server as out of reach. */
  linkProbeMissesMax: 3,
  /** Interval at which local ranges are read, to find collisions. */
  linkRangesMs: 5000,
  /** Left-out instances per link, and invalid failover targets, that are named. */
  leftOutShownMax: 10,
  /** Remembered `heddle-failover` values. Others need a registered instance. */
  failoverPoliciesMax: 4096,
  /** Time for which such a value outlives the last instance. */
  failoverRememberMs: 7 * 24 * 3600_000,
};

/** The round trips of a link by which its limits grow. A stale link moves clients to other datacenters, so it gets fewer. */
export const linkRoundTrips = { linkStaleAfterMs: 8, linkSilenceMs: 16 } as const;

export type LinkLimits = Readonly<typeof linkLimits>;
