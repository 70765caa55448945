/** Limits and times of WireGuard peers. */
export const peerLimits = {
  /** Peers of one gateway, expired ones included; then PEER_LIMIT. Each also counts as an endpoint of that node. */
  gatewayPeersMax: 2000,
  /** Labels of one peer. */
  peerLabelsMax: 32,
  /** Service addresses that a file lists one by one; beyond this number, it lists their whole range. */
  peerServiceRoutesMax: 64,
  /** New peers that wait for their gateway at one server; then PEER_LIMIT. */
  peerAdditionsMax: 256,
  /** Interval at which a gateway compares its namespace and its WireGuard device with its peers. */
  gatewayCheckMs: 5000,
  /** Time for which a gateway keeps the addresses of a new peer that the servers have not stored. */
  peerReservationMs: 60_000,
  /** Time that `heddle peer add`, `update` and `rm` wait until the gateway has the change. */
  peerChangeWaitMs: 4000,
  /** Time after which a gateway's status names a node that has not published its own addresses. */
  silentNodeMs: 15_000,
} as const;
