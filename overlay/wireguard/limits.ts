/** Limits of the WireGuard mesh. A round probes all paths to one node, and lasts one interval unless its answers are late. */
export const wireguardLimits = {
  /** WireGuard: interval between probes. */
  intervalMs: 1000,
  /** Nodes that get a round per interval because their paths are in use, suspect or new. */
  quickNodesMax: 100,
  /** Other nodes that get a round per interval. */
  restingNodesMax: 1,
  /** Rounds without a rest after a direct path has changed. */
  settleRounds: 8,
  /** The same for a path that is relayed or silent, which tries other endpoints meanwhile. */
  searchRounds: 40,
  /** A node that is down gets one round in this many intervals per member of the mesh. */
  downRestIntervals: 10,
  /** Rest from which a peer that has sent nothing loses its keepalive, so that WireGuard stops repeating the handshake. */
  idleIntervals: 20,
  /** Peers per interval that an idle node reads from the device; it reads all at once, and so less often. */
  peersReadPerInterval: 4,
  /** Maximum number of intervals between two such readings. */
  readIntervalsMax: 60,
  /** Rounds without an answer after which a path is left. */
  silentRoundsMax: 3,
  /** Probes per round on a path that has missed an answer, so that random losses do not add up to silence. */
  suspectProbes: 4,
  /** Maximum number of intervals for which a round lasts while a node's answers are late. */
  lateIntervalsMax: 16,
  /** Rounds without a handshake after which hosts without `--public-address` try VXLAN. */
  fallbackRounds: 12,
  /** Rounds for which a plain path between public addresses waits for WireGuard, after encryption was turned on. */
  graceRounds: 30,
  /** Rounds for which a private address that has never answered is probed; then it gets one probe in as many rounds. */
  guessRounds: 30,
  /** Rounds for which a node that has left VXLAN still asks the other one to accept it. */
  drainRounds: 3,
  /** Nodes whose first handshake is remembered. */
  contactsMax: 20_000,
  /** Answers in a row that prove a better path. */
  proofRounds: 3,
  /** Answers in a row that prove a direct path that was lost repeatedly. */
  proofRoundsMax: 48,
  /** Reachable relays that a node probes through. */
  relaysMax: 8,
  /** Nodes that `heddle node relays --only` names. */
  relaysAllowedMax: 256,
  /** Rounds between probes through relays that are not in use. */
  spareRelayRounds: 5,
  /** Rounds for which one address of a peer is tried. */
  endpointRounds: 6,
  /** Rounds without a packet before other addresses are tried. */
  endpointIdleRounds: 12,
  /** Rounds without a packet before a peer's last handshake is forgotten. */
  peerResetRounds: 20,
  /** Attempts to move a neighbour from its public to its private address. */
  underlayTriesMax: 3,
  /** Rounds between two searches for a path's MTU. */
  mtuRounds: 30,
  /** Interval of WireGuard's keepalive, which holds NAT open without an agent. */
  keepaliveSeconds: 25,
  /** Delay before a failed WireGuard device is tried again. */
  deviceRetryMs: 5000,
  /** Interval between checks of the WireGuard key's age. */
  keyCheckMs: 5000,
  /** Time for which all nodes must be up before a planned change of the key; at most a tenth of the key's lifetime. */
  keySettleMs: 300_000,
  /** Maximum delay of that change for ephemeral nodes that are down. */
  keyWaitEphemeralMs: 24 * 3600_000,
  /** Maximum delay of that change for a relay that is down and has no blocks. */
  keyWaitRelayMs: 28 * 24 * 3600_000,
} as const;
