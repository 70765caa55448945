/** WireGuard peers: machines without an agent. */
export const peerCodes = [
  /**
   * The peer belongs to a set, whose servers would undo this change.
   * Fix: Change or remove the peer in the declaration, and run `heddle apply`.
   */
  "PEER_DECLARED",
  /**
   * Another peer has this name, or has this public key at the same gateway.
   * Fix: Choose another name or key, or remove the other peer with `heddle peer rm NAME`.
   */
  "PEER_EXISTS",
  /**
   * The gateway did not answer, or cannot serve the peer. Nothing was changed.
   * Fix: Follow the message, or run `heddle status` on the gateway. `--via` chooses another gateway.
   */
  "PEER_GATEWAY_FAILED",
  /**
   * The definition of a peer is invalid.
   * Fix: Correct the part that the message names. docs/guides/peers.md describes the options.
   */
  "PEER_INVALID",
  /**
   * The gateway has the maximum number of peers (`gatewayPeersMax`), or too many changes are waiting.
   * Fix: Remove expired peers, or choose another gateway with `--via`.
   */
  "PEER_LIMIT",
  /**
   * No peer has that name.
   * Fix: List the peers with `heddle peer ls`.
   */
  "PEER_NOT_FOUND",
  /**
   * A gateway cannot listen on its UDP port for peers.
   * Fix: Stop the program that has the port, or start the agent with another `--peer-port`.
   */
  "PEER_PORT_CLOSED",
] as const;
