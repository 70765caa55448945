/** Limits of `bgp`. docs/reference/limits.md lists those that users meet. */
export const bgpLimits = {
  /** Peers of a fabric. */
  peersMax: 1024,
  /** Nodes or zones that one peer names. */
  peerSelectionMax: 1024,
  /** Routes accepted from one peer and address family. Further ones are ignored. */
  learnedRoutesMax: 20_000,
  /** Time after the start of a session in which its BFD must come up. */
  bfdStartMs: 8000,
  /** Routes that the status lists as not installed. */
  ignoredListedMax: 100,
  /** Faults of sessions that the status lists with their fixes. */
  faultsListedMax: 10,
  /** Interval between checks of the host's routes and addresses, and of sessions that lack port 179. */
  birdCheckMs: 5000,
  /** Consecutive TCP retransmissions after which a session counts as stalled. They take about 3 s on a LAN. */
  stalledRetransmissions: 4,
  /** Minimum interval between checks for stalled sessions. */
  stalledCheckMs: 2000,
  /** Average rate at which those checks read the host's TCP connections. A host with many of them is checked less often. */
  connectionsReadPerSecond: 2000,
  /** Interval between look-ups of the servers' names, whose routes BGP must not take. */
  serverLookupMs: 60_000,
  /** Time for which BIRD announces public addresses after the agent was killed, or has begun to hang. */
  servedWithoutAgentSeconds: 8,
  /** The same after a regular stop, as for an upgrade. An agent on a busy host may need 20 s to start. */
  servedAfterStopSeconds: 25,
  /** Timeout of an answer of BIRD. */
  birdAnswerMs: 5000,
  /** Size of an answer of BIRD. */
  birdAnswerBytesMax: 16 * 1024 * 1024,
  /** Time for BIRD to start, to check a configuration, or to end. */
  birdRunMs: 10_000,
  /** Pause before BIRD starts again after its end, so that it and its peers do not connect at the same moment. */
  birdRestartPauseMs: 450,
  /** Size of BIRD's log file, of which one older copy is kept. */
  birdLogBytesMax: 1024 * 1024,
  /** Delay until the next attempt after a failure; it doubles up to the maximum. */
  birdRetryMs: 500,
  /** Maximum of that delay. */
  birdRetryMaxMs: 30_000,
} as const;
