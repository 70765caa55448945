/** Limits of `heddle flows`. Those of the kernel's sampling are in overlay/nft/refusals.ts. */
import { cachedEndsMax, endedContainersMax } from "../../../daemon/process/index.ts";

export const flowLogLimits = {
  /** Refused flows that a node keeps, and as many that audit policies would refuse, and as many of ended containers; also the flows that it keeps for one follower between two requests. */
  flowsKeptMax: 2048,
  /** How long a node keeps a refused flow. */
  refusalKeepMs: 3_600_000,
  /** How long a node keeps an allowed flow after it has deleted its connections, as at the end of a container. */
  deletedKeepMs: 120_000,
  /** A refused packet with the same addresses and ports within this time belongs to the same connection. */
  retransmissionMs: 70_000,
  /** Two reports of the same ends and port within this time may describe one connection. */
  sameTimeMs: 2000,
  /** Delay between a refused packet and the reading of the counters. A table that is replaced meanwhile loses its last counts. */
  countDelayMs: 200,
  endedContainersMax,
  /** Services that are named for one address. */
  endServicesMax: 8,
  /** DNS names that are listed for one destination. */
  endNamesMax: 32,
  /** Labels that a node reports for one container. */
  reportedLabelsMax: 32,
  /** Containers whose labels all nodes together report for one request. */
  labelledContainersMax: 32_768,
  /** Time for which a node reads conntrack for one request. */
  connectionsReadMs: 2500,
  cachedEndsMax,
  /** Followers per node. */
  followersMax: 32,
  /** A follower ends after this time without a request. */
  followerIdleMs: 15_000,
  /** Requests for flows that a process serves at the same time. */
  flowRequestsMax: 16,
  /** Nodes that one request asks. */
  askedNodesMax: 256,
  /** Nodes that one request asks at the same time. */
  askedAtOnceMax: 32,
  /** Time for the nodes to report their flows, and again for the names of the other ends. */
  flowAnswerMs: 5000,
  /** Flows that all nodes together report for one request. */
  reportedFlowsMax: 8192,
  /** Flows whose other ends are looked up for a request with a filter by name. */
  examinedFlowsMax: 2000,
  /** Size of a node's report; below `answerMaxBytes` of the servers. */
  flowReportMaxBytes: 200 * 1024,
  /** Flows in one question about ends; the question stays below `questionMaxBytes`. */
  endsPerQuestionMax: 40,
} as const;
