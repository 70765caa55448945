/** Limits of routes. */
export const routeLimits = {
  /** Routes of a fabric. */
  routesMax: 32,
  /** Gateways of one route. */
  gatewaysMax: 4,
  /** Networks of all routes together, each counted once per route. Each of their pools costs a client's node one policy rule. */
  admissionsMax: 256,
  /** Interval of the rounds in which a node probes gateways. */
  gatewayRoundMs: 500,
  /** Rounds between two probes of a gateway, unless it has just missed one. */
  steadyRounds: 2,
  /** Probes per round after a miss, so that random losses do not add up to silence. */
  gatewaySuspectProbes: 3,
  /** Consecutive rounds without an answer after which a node leaves a gateway. */
  gatewayMissesMax: 5,
  /** The same for a gateway that has never answered, before the status reports it. It may wait for a handshake. */
  newGatewayMissesMax: 40,
  /** Consecutive answers of a gateway with a blocking firewall or a silent WireGuard path, beyond which a node prefers a spare. */
  impairedAnswersMax: 1,
  /** Time for the first answer through WireGuard, after which an encrypted network prefers a spare gateway. */
  firstHandshakeMs: 10_000,
  /** Rounds for which a preferred gateway must answer before a node returns to it. */
  returnRounds: 120,
  /** Time for which a node still guards a removed route, until the gateways have ended its flows too. */
  retiredMs: 5000,
  /** Interval at which a node reads its own routes and addresses, besides after each change of them. */
  hostReadMs: 10_000,
} as const;
