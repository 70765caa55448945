/** Limits of the WireGuard mesh. A turn is one round of probes to one node. */
export const wireguardLimits = {
  /** WireGuard: interval between turns. A turn probes all paths to a node. */
  turnEveryMs: 1000,
  /** Nodes that get a turn per interval because their paths are in use, in doubt or new. */
  turnNodesMax: 100,
  /** Other nodes that get a turn per interval. */
  restingNodesMax: 1,
  /** Turns without a rest after a direct path has changed. */
  settleTurns: 8,
  /** The same for a path that is relayed or silent, which tries other endpoints meanwhile. */
  searchTurns: 40,
  /** A node that is down gets one turn in this many intervals per member of the mesh. */
  downRestTurns: 10,
  /** Rest from which a peer that has sent nothing loses its keepalive, so that WireGuard stops repeating the handshake. */
  parkTurns: 20,
  /** Peers per interval that an idle node reads from the device; it reads all at once, and so less often. */
  peersReadPerTurn: 4,
  /** Maximum number of intervals between two such readings. */
  readTurnsMax: 60,
  /** Turns without an answer after which a path is left. */
  silentTurnsMax: 3,
  /** Probes per turn on a path that has missed an answer, so that random losses do not add up to silence. */
  doubtProbes: 4,
  /** Turns without a handshake after which hosts without `--public-address` try VXLAN. */
  fallbackTurns: 12,
  /** Turns for which a private address that has never answered is probed; then it gets one probe in as many turns. */
  guessTurns: 30,
  /** Turns for which a node that has left VXLAN still asks the other one to accept it. */
  drainTurns: 3,
  /** Nodes whose first handshake is remembered. */
  contactsMax: 20_000,
  /** Answers in a row that prove a better path. */
  proofTurns: 3,
  /** Answers in a row that prove a direct path that was lost repeatedly. */
  proofTurnsMax: 48,
  /** Reachable relays that a node probes through. */
  relaysMax: 8,
  /** Nodes that `heddle node relays --only` names. */
  relaysAllowedMax: 256,
  /** Turns between probes through relays that are not in use. */
  spareRelayTurns: 5,
  /** Turns for which one address of a peer is tried. */
  endpointTurns: 6,
  /** Turns without a packet before other addresses are tried. */
  endpointIdleTurns: 12,
  /** Turns without a packet before a peer's last handshake is forgotten. */
  peerResetTurns: 20,
  /** Attempts to move a neighbour from its public to its private address. */
  underlayTriesMax: 3,
  /** Turns between two searches for a path's MTU. */
  mtuTurns: 30,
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
