/** Limits of a process as a whole. */

/** Limits and intervals for detecting that a process has run out of a resource. */
export const resourceLimits = {
  /** Interval between checks for free file descriptors, and between trial writes to a store that has failed. */
  resourceCheckMs: 1000,
  /** Trial write that ends the report of a full store or journal. */
  trialWriteBytes: 128 * 1024,
  /** Free file descriptors that a CNI call or a run of `nft` needs. */
  descriptorsFreeMin: 8,
  /** Time that the status still shows a lack of descriptors after its end. */
  shortageShownMs: 60_000,
} as const;

/** Limits and intervals of the reports by which every server knows the state of all nodes and servers. */
export const reportLimits = {
  /** Interval at which a process reads its own state, and reports it if it has changed. */
  reportEveryMs: 2000,
  /** Delay of a report after a part announced a change; further changes are merged. */
  reportDelayMs: 200,
  /** Interval at which a server writes changed reports to a shared store. */
  reportWriteMs: 500,
  /** Maximum number of transactions per interval. */
  reportTxnsMax: 8,
  /** Maximum number of reports per transaction. */
  reportsPerTxnMax: 64,
  /** Size from which a transaction takes no further report. */
  reportTxnBytes: 128 * 1024,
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
