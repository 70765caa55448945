/** Limits of the path monitor. */
export const monitorLimits = {
  /** Path monitor: interval between probes. */
  monitorIntervalMs: 1000,
  /** Paths that get a probe per interval because they carry traffic or are new. */
  busyPathsMax: 100,
  /** Probes of full size per interval on paths that carry traffic, within the next two limits. */
  busyFullProbes: 2,
  /** Minimum number of intervals between two probes of full size on such a path. */
  fullIntervalsMin: 3,
  /** Maximum of that number. */
  fullIntervalsMax: 30,
  /** Bytes per interval for all unused paths together, with the headers of tunnels and with the answers. */
  idleBytesPerInterval: 1500,
  /** Unused paths that get a small probe per interval. The remaining bytes pay for probes of full size. */
  idlePathsMax: 4,
  /** WireGuard paths without containers whose state is taken from the mesh per interval. */
  meshPathsMax: 10,
  /** Probes per interval on paths that have missed an answer. */
  suspectProbesMax: 200,
  /** The share of those for paths that are known to fail. */
  failingProbesMax: 16,
  /** The part of that share for silent paths to nodes that are down. */
  suppressedProbesMax: 4,
  /** Intervals for which a silent path to a node that is down is still probed. */
  suppressedIntervalsMax: 20,
  /** Intervals after its first miss for which a path counts as wanted, so that `auto` and the mesh look for another one. */
  wantedIntervalsMax: 60,
  /** Further intervals before an unused path fails, if `auto` or the mesh may replace it and must first end their rest. */
  wakeIntervals: 2,
  /** Intervals without an answer after which a path fails. */
  missedIntervalsMax: 6,
  /** The same for a path that has never answered. */
  newPathIntervalsMax: 10,
  /** The same for a path that waits for a handshake, which WireGuard repeats only every 5 s. */
  handshakeIntervalsMax: 20,
  /** Intervals between two readings of conntrack. */
  trafficIntervals: 5,
  /** Tracked connections that delay the next reading by one more interval. */
  trafficConnectionsPerInterval: 400,
  /** Intervals between two searches for permanent neighbour entries, while a path is silent. */
  neighbourIntervals: 5,
  /** Tracked connections per reading. */
  trafficConnectionsMax: 10_000,
  /** Time for which a path counts as busy after a packet. */
  busyMs: 60_000,
  /** Small probes per interval on a path whose losses are counted. They are part of `suspectProbesMax`. */
  lossSamples: 20,
  /** Container probes: time for which a node must have had containers before they begin. */
  containerDelayMs: 2000,
  /** Container probes per interval. */
  containerProbesMax: 64,
  /** Intervals between two container probes to and from other nodes, while no path is wanted and no probe has missed. */
  idleInvitationIntervals: 4,
  /** Consecutive intervals after which a container probe counts as lost. */
  containerMissesMax: 4,
  /** Containers per network and family that are tried, until one still has its link. */
  containerCandidatesMax: 8,
} as const;
