/** Limits of `etcd`. docs/reference/limits.md lists those that users meet. */
export const memberLimits = {
  /** Members of the cluster. */
  membersMax: 7,
  /** Interval at which a server checks its member and the cluster. */
  checkMs: 2000,
  /** Maximum interval at which a server lists the members while nothing shows a change. */
  relistMs: 60_000,
  /** Age up to which an answer of the store shows such a server that etcd has its quorum. */
  confirmedMs: 1500,
  /** Time for which the revisions of the members must contradict each other before the status says so. */
  divergedMs: 10_000,
  /** Time for which the cluster may publish another address for a member, before that member restarts. */
  misdirectedMs: 5000,
  /** Interval of the attempts of a join or another change. */
  retryMs: 200,
  /** Time after which a member counts as silent. */
  probeMs: 1500,
  /** The same before a command deletes the data of a voter. A busy host alone can need several seconds. */
  beforeDeleteMs: 15_000,
  /** Time in which the admitting server must reach a joining one at its address. */
  callBackMs: 4000,
  /** Interval at which a server with a public address asks the server of a silent member how it sees this one. */
  askSilentMs: 3000,
  /** Time for which etcd's ports admit the new address that a member has claimed. */
  claimMs: 60_000,
  /** Time for which a member must be silent, or the quorum missing, before the status says so. */
  downMs: 3000,
  /** Time for which the majority must be silent before the status advises a forced recovery. */
  outageMs: 20_000,
  /** Mean time of a flush from which a member's disk counts as slow. */
  slowFlushMs: 300,
  /** Interval at which a server reads these times while the cluster writes. */
  flushSampleMs: 5000,
  /** Time for etcd to answer after its start. */
  startMs: 60_000,
  /** Time for etcd to end before it is killed. */
  stopMs: 5000,
  /** Maximum delay between two starts of an etcd that keeps ending. */
  restartMaxMs: 30_000,
  /** Time that a change waits for a quorum, for another change, or for etcd to accept it. */
  changeMs: 25_000,
  /** Time after which the lock of a server that was killed during a change ends. */
  lockSeconds: 15,
  /** Time for which two voters wait for a third member, before the younger one becomes a learner. */
  twoVotersMs: 10_000,
  /** Time after which the unfinished join of a third server is a problem. */
  joinWarningMs: 20_000,
  /** Time after which a learner that does not catch up is removed. */
  stalledMs: 120_000,
  /** Time for a join, including the wait for other joins. */
  joinMs: 300_000,
  /** Time for which `heddle recover quorum` waits for the server. */
  forceMs: 120_000,
  /** Time for which `heddle recover addresses` waits for a member at an address. */
  findMs: 8000,
  /** History that etcd keeps at least, for watches that resume and for reads of several pages. */
  historyMinutes: 5,
  /** Size of the database at which etcd refuses writes. A restore keeps the old data, a staged copy and the new data. */
  databaseBytesMax: 4 * 1024 ** 3,
  /** Size of a request to etcd. It holds the largest transaction that the embedded store accepts. */
  requestBytesMax: 5 * 1024 ** 2,
  /** Unused space from which a database is defragmented, if it is also half of the file. */
  unusedBytesMax: 64 * 1024 ** 2,
  /** Time for one compaction, defragmentation or restart, and the minimum interval between them. */
  careMs: 60_000,
  /** Time for which the oldest version of the members must last before an upgrade, so that etcd has adopted it as the cluster's. */
  versionSettleMs: 10_000,
  /** Size at which etcd's log is rotated. */
  logBytesMax: 4 * 1024 ** 2,
} as const;

/** Returns true if a database of this size leaves too little of the quota for writes to be allowed again. */
export function isNearQuota(databaseBytes: number, { databaseBytesMax }: MemberLimits): boolean {
  return databaseBytes >= databaseBytesMax * 0.9;
}

/** The round trips of the store by which limits grow, so that a lost packet does not make a distant member silent. */
export const memberRoundTrips = { probeMs: 6, confirmedMs: 2 } as const;

export type MemberLimits = { readonly [Name in keyof typeof memberLimits]: number };
