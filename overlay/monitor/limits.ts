/** Limits of the path monitor. */
export const monitorLimits = {
  /** Path monitor: interval between turns. */
  monitorTurnMs: 1000,
  /** Paths that get a probe per turn because they carry traffic or are new. */
  busyPathsMax: 100,
  /** Probes of full size per turn on paths that carry traffic, within the next two limits. */
  busyFullProbes: 2,
  /** Minimum number of turns between two probes of full size on such a path. */
  fullTurnsMin: 3,
  /** Maximum of that number. */
  fullTurnsMax: 30,
  /** Bytes per turn for all unused paths together, with the headers of tunnels and with the answers. */
  idleBytesPerTurn: 1500,
  /** Unused paths that get a small probe per turn. The remaining bytes pay for probes of full size. */
  idlePathsMax: 4,
  /** WireGuard paths without containers whose state is taken from the mesh per turn. */
  meshPathsMax: 10,
  /** Probes per turn on paths that have missed an answer. */
  doubtfulProbesMax: 200,
  /** The share of those for paths that are known to fail. */
  failingProbesMax: 16,
  /** The part of that share for silent paths to nodes that are down. */
  excusedProbesMax: 4,
  /** Turns for which a silent path to a node that is down is still probed. */
  excusedTurnsMax: 20,
  /** Turns after its first miss for which a path counts as wanted, so that `auto` and the mesh look for another one. */
  wantedTurnsMax: 60,
  /** Further turns before an unused path fails, if `auto` or the mesh may replace it and must first end their rest. */
  wakeTurns: 2,
  /** Turns without an answer after which a path fails. */
  missedTurnsMax: 6,
  /** The same for a path that has never answered. */
  newPathTurnsMax: 10,
  /** The same for a path that waits for a handshake, which WireGuard repeats only every 5 s. */
  handshakeTurnsMax: 20,
  /** Turns between two readings of conntrack. */
  trafficTurns: 5,
  /** Tracked connections that delay the next reading by one more turn. */
  trafficConnectionsPerTurn: 400,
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
  /** Turns between two container probes to and from other nodes, while no path is wanted and no probe has missed. */
  idleInvitationTurns: 4,
  /** Consecutive turns after which a container probe counts as lost. */
  containerMissesMax: 4,
  /** Containers per network and family that are tried, until one still has its link. */
  containerCandidatesMax: 8,
} as const;
