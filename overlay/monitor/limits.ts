/** Limits of the path monitor. */
export const monitorLimits = {
  /** Path monitor: interval between turns. */
  monitorTurnMs: 1000,
  /** Working paths that get a probe per turn. */
  workingPathsMax: 100,
  /** The share of those that is reserved for paths without traffic. */
  idlePathsMin: 20,
  /** Probes per turn on paths that have missed an answer. */
  doubtfulProbesMax: 200,
  /** The share of those that is reserved for paths that are known to fail. */
  failingProbesMin: 60,
  /** Turns without an answer after which a path fails. */
  missedTurnsMax: 6,
  /** The same for a path that has never answered. */
  newPathTurnsMax: 10,
  /** The same for a path that waits for a handshake, which WireGuard repeats only every 5 s. */
  handshakeTurnsMax: 20,
  /** Turns between two readings of conntrack, on a node with more than `workingPathsMax` paths. */
  trafficTurns: 10,
  /** Turns between two searches for permanent neighbour entries, while a path is silent. */
  neighbourTurns: 5,
  /** Tracked connections per reading. */
  trafficConnectionsMax: 10_000,
  /** Time for which a path counts as busy after a packet. */
  busyMs: 60_000,
  /** Small probes per turn on a path whose losses are counted. They are part of `doubtfulProbesMax`. */
  lossSamples: 20,
  /** Container probes: time for which a node must have had containers before they begin. */
  containerDelayMs: 2000,
  /** Container probes per turn. */
  containerProbesMax: 64,
  /** Consecutive turns after which a container probe counts as lost. */
  containerMissesMax: 4,
  /** Containers per network and family that are tried, until one still has its link. */
  containerCandidatesMax: 8,
} as const;
