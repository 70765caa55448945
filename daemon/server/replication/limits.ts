/** Limits of the exchange of addresses between the servers. */
export const rendezvousLimits = {
  /** Interval at which a server compares its record with its addresses. */
  exchangeMs: 2000,
  /** Time for which etcd's ports admit a server that only asks whether it could join. */
  probingGuestMs: 60_000,
  /** Time for which they admit a server that has its invitation, and has not become a member. */
  invitedGuestMs: 24 * 3600_000,
  /** Time for which one request waits for the other servers' calls back. It is shorter than the caller's timeout. */
  visitsMs: 6000,
  /** Number of such requests, after which a server that has not answered is the cause. */
  requestsMax: 4,
  /** Time by which a public address may answer later than the private one, and still be chosen. */
  hairpinMs: 1000,
  /** Time for which `heddle server move` waits for a silent member before it refuses. */
  settleMs: 15_000,
  /** Time in which `heddle server move` waits for etcd to have the new address. */
  moveMs: 120_000,
  /** Time in which all servers must have stored a new authority of etcd. It is shorter than the lock. */
  offerMs: 10_000,
  pollMs: 100,
} as const;
