/** Limits of a process as a whole. */

/** Limits and intervals for detecting that a process has run out of a resource. */
export const resourceLimits = {
  /** Interval between checks for free file descriptors, and between trial writes to a store that has failed. */
  resourceCheckMs: 1000,
  /** Trial write that ends the report of a full store or journal. */
  trialWriteBytes: 128 * 1024,
  /** Time within which writes with an unknown outcome count as one incident. */
  uncertainIncidentMs: 5000,
  /** Such incidents in a row from which the status reports them. */
  uncertainIncidentsMin: 4,
  /** Time without such an incident that ends the row, and the report. */
  uncertainCalmMs: 30_000,
  /** Free file descriptors that a CNI call or a run of `nft` needs. */
  descriptorsFreeMin: 8,
  /** Time that the status still shows a lack of descriptors after its end. */
  shortageShownMs: 60_000,
} as const;

/** Limits and intervals by which agents learn the servers and spread over them. */
export const learningLimits = {
  /** Interval at which `heddle up` compares the other servers with those that it keeps for a start without its own. */
  spareCheckMs: 10_000,
  /** Age at which it replaces the certificate for such a start. */
  spareRenewMs: 3600_000,
  /** Maximum number of servers that an agent learns; running servers come first. */
  learnedServersMax: 16,
  /** An agent verifies a new address after a random delay of up to this time per node. */
  verifyPerNodeMs: 10,
  /** Delay after a failed attempt to verify an address or to save the list; doubled each time. */
  verifyRetryMs: 1000,
  /** Maximum of these delays. */
  verifyMaxMs: 60_000,
  /** A server is crowded when its agents exceed its even share by this percentage and by `crowdedAgentsMin`. */
  crowdedPercent: 25,
  /** Number of further agents that a server takes before it is crowded, so that no agent of a small fabric moves. */
  crowdedAgentsMin: 10,
  /** Interval at which an agent of a crowded server tries to move. */
  rebalanceMs: 60_000,
} as const;

/** Limits and intervals of the reports by which every server knows the state of all nodes and servers. */
export const reportLimits = {
  /** Interval at which a process reads its own state, and reports it if it has changed. */
  reportEveryMs: 2000,
  /** Delay of a report after a part announced a change; further changes are merged. */
  reportDelayMs: 200,
  /** Time after which a connected agent without a report is a problem, unless its node was down before: then at once. */
  firstReportMs: 10_000,
  /** Interval at which agents probe the servers that they would fail over to. */
  standbyTurnMs: 3000,
  /** The same interval after a probe has failed. */
  standbyRetryMs: 1500,
  /** Such probes per server and turn, by all agents together. */
  standbyProbesPerTurn: 12,
  /** Time for such a server to accept the connection. */
  standbyTimeoutMs: 1500,
  /** Consecutive failed probes after which an agent reports the server. */
  standbyMissesMax: 3,
  /** Interval at which a server writes changed reports to a shared store. */
  reportWriteMs: 500,
  /** Maximum number of transactions per interval. */
  reportTxnsMax: 8,
  /** Maximum number of reports per transaction. */
  reportsPerTxnMax: 64,
  /** Size from which a transaction takes no further report. */
  reportTxnBytes: 128 * 1024,
  /** Maximum number of failing paths, BGP sessions and full networks that a node names; all paths and sessions are counted. */
  reportItemsMax: 16,
  /** Maximum length of a summary, a fix or a check's output. */
  reportTextMax: 400,
} as const;

/** Thresholds and intervals of the faults that a node observes directly. */
export const observationLimits = {
  /** Percentage of a kernel table's limit from which the status warns. */
  tableWarningPercent: 90,
  /** Percentage of `nf_conntrack_max` from which that table counts as full. */
  tableFullPercent: 99,
  /** Time for which the status shows that a neighbour table has refused or evicted entries. */
  tableEventShownMs: 8000,
  /** Interval at which a node asks its LAN whether another machine has its IPv4 address. */
  conflictProbeMs: 4000,
  /** Probes for address conflicts per second by all nodes together; their interval grows in a larger fabric. */
  conflictProbesPerSecondMax: 50,
  /** Interval at which a node reads the answers, and asks again while there is one. */
  conflictTurnMs: 1000,
  /** Time after the last answer of another machine at which the conflict is over. */
  conflictOverMs: 3500,
  /** Precision of the time that a server reports to its agents. */
  clockStepMs: 30_000,
  /** Difference between the clocks of two machines from which it is a problem. */
  clockDifferenceMaxMs: 120_000,
  /** Interval at which a server of a shared store writes its time for the other servers. */
  serverClockEveryMs: 600_000,
  /** Time for which the clocks of servers must differ before that is a problem. */
  serverClockConfirmMs: 10_000,
  /** Time for which clients must ask in vain for a known name before it is a problem. */
  lostAfterMs: 3000,
  /** Time after the last such question in which it remains a problem. */
  lostShownMs: 10_000,
  /** Time after the last such question at which the node forgets the questions. */
  lostForgottenMs: 120_000,
  /** Maximum number of names of which a node remembers that they had an address. */
  knownNamesMax: 4096,
  /** Maximum number of those names whose unanswered questions it follows. */
  askedNamesMax: 256,
} as const;

/** Limits and intervals of `heddle status` and its option `--fabric`. */
export const fabricStatusLimits = {
  /** Maximum wait for the status rows of one part; the part then counts as failed. */
  partWaitMs: 8000,
  /** Time for which a server answers with the same status of the fabric. */
  statusCacheMs: 1000,
  /** Maximum wait for the store, after which the status shows the last known pools. */
  storeWaitMs: 1500,
  /** Maximum wait of an agent for its own server, and then for the others. */
  serverWaitMs: 3000,
  /** Time for which an agent that replaces its session does not report that as a problem. */
  reconnectGraceMs: 5000,
  /** Pause between two probes of the members of etcd or Consul. */
  memberProbeEveryMs: 1500,
  /** The same pause while the servers run etcd themselves, and see that all its members work. */
  memberCalmProbeMs: 60_000,
  /** Time for which the members must be unchanged and well before that longer pause applies. */
  memberSettleMs: 6000,
  /** Timeout of such a probe. A member is lost after two failed probes. */
  memberProbeTimeoutMs: 2500,
  /** Maximum number of listed problems per kind; all are counted. */
  problemsPerKindMax: 100,
  /** Maximum number of entries in the lists of failing paths, sessions and checks. */
  listedMax: 200,
  /** Remaining lifetime below which the certificate of a node or link is a problem. Renewal begins at 8 h. */
  certificateWarningMs: 4 * 3600_000,
  /** The same for the fabric's authority. */
  authorityWarningMs: 90 * 24 * 3600_000,
  /** The same for a certificate or token that only a person can replace, or a sixth of its lifetime if that is less. */
  endWarningMs: 90 * 24 * 3600_000,
  /** Lifetime from which a token of ephemeral nodes gets that warning. */
  templateTokenMinMs: 30 * 24 * 3600_000,
  /** Uses from which such a token also gets it for the last sixth of them. */
  templateTokenUsesMin: 1000,
} as const;

/** Limits of the look-ups of addresses and containers, and the interval of a node's care for its blocks. */
export const addressLimits = {
  /** Maximum number of look-ups per server that wait for nodes. */
  lookupsMax: 32,
  /** Maximum number of nodes that one look-up asks. */
  nodesAskedMax: 256,
  /** Timeout for their answers. */
  answerWaitMs: 5000,
  /** Interval at which a node returns empty blocks, and tries a full pool again. */
  blockReviewMs: 5000,
} as const;

/** Ended containers whose names and labels a node keeps for their flows. */
export const endedContainersMax = 512;

/** Addresses whose node and network an agent caches for its flows. */
export const cachedEndsMax = 4096;

/** The limits that an operator can set, grouped by the part that receives them. Absent ones have their defaults. */
export interface ProcessLimits {
  readonly http?: Some<"bodyBytesMax" | "connectionsMax" | "keepAliveMs">;
  readonly api?: Some<"kvValueBytesMax" | "txnBytesMax" | "streamsMax">;
  readonly registry?: Some<"kvValueBytesMax" | "sessionsMax" | "waitersMax">;
  readonly ipam?: Some<"networksMax">;
  readonly controlServer?: Some<"sessionsMax" | "viewsOpenMax" | "viewsPerAgentMax" | "viewKeysMax">;
  readonly controlClient?: Some<"viewsMax">;
  readonly registrations?: Some<"servicesMax" | "checksMax">;
  readonly endpoints?: Some<"endpointsMax">;
  readonly dns?: Some<"udpBytesMax" | "tcpConnectionsMax" | "rateLimitPerSecond">;
}

type Some<Name extends string> = { readonly [Each in Name]?: number };

export const underlayLimits = {
  /** Time that a machine waits for its address before it uses one of another link or family. */
  underlayGuessMs: 10_000,
  /** Time that the first start waits for the names in `--server`, in order to choose the link that leads there. */
  serverNameMs: 1000,
} as const;

export const crashLimits = {
  /** Crashes of a process from which they are a problem. */
  crashesToReport: 3,
  /** Time for which a crash counts. */
  crashMemoryMs: 24 * 3_600_000,
  /** Time without a crash or a defect after which the problem ends. */
  calmMs: 10 * 60_000,
  /** Crashes that are counted. */
  crashesKeptMax: 1000,
  /** Length of a recorded error. */
  errorCharsMax: 300,
} as const;
