/** Limits of the WireGuard mesh. A turn is one round of probes to one node. */
export const wireguardLimits = {
  turnEveryMs: 1000,
  turnNodesMax: 100,
  silentTurnsMax: 3,
  proofTurns: 3,
  proofTurnsMax: 48,
  relaysMax: 8,
  relaysAllowedMax: 256,
  spareRelayTurns: 5,
  endpointTurns: 6,
  endpointIdleTurns: 12,
  peerResetTurns: 20,
  underlayTriesMax: 3,
  mtuTurns: 30,
  keepaliveSeconds: 25,
  deviceRetryMs: 5000,
  keyCheckMs: 5000,
} as const;
