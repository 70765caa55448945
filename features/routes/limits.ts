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
  /** Rounds for which a node waits for its own gateway after all were silent. WireGuard repeats a handshake only every 5 s. */
  recoveryRounds: 12,
  /** Time for which a gateway counts as in use after the last probe of one of its clients. */
  inUseSeconds: 3,
  /** Rounds between two farewells, by which a node tells a spare gateway that it uses another. */
  farewellRounds: 20,
  /** Connections that a gateway follows, so that it can reset their ends. */
  promptedFlowsMax: 16_384,
  /** The oldest of them, whose servers it also resets after a reboot. */
  storedFlowsMax: 2048,
  /** Time for which a gateway waits for a way to the server of a lost connection. Linux's TCP keepalive begins then. */
  promptWaitMs: 7_200_000,
  /** Interval at which a node reads the flows to its ranges. A large conntrack table lengthens it. */
  flowReadMs: 10_000,
  /** Time for which a new container waits for its node to choose a gateway. */
  choiceWaitMs: 5000,
  /** Time for which a new Docker container waits for the subnets of the engine's networks. */
  engineWaitMs: 1000,
  /** Time for which a node still guards a removed route, until the gateways have ended its flows too. */
  retiredMs: 5000,
  /** Interval at which a node reads its own routes and addresses, besides after each change of them. */
  hostReadMs: 10_000,
} as const;
