/** Limits and times of a move from Consul. */
export const consulMoveLimits = {
  /** Interval at which an agent asks for the stage of the move, and copies its Consul agent's registrations. */
  followEveryMs: 2000,
  /** That interval while the agent holds requests. */
  heldFollowEveryMs: 100,
  /** Longest hold of a switch. Half of the shortest TTL of a session replaces it, if that is less. */
  holdMaxMs: 30_000,
  /** Time after the longest hold for which requests still wait, because a lost server delays the decision. */
  holdGraceMs: 10_000,
  /** Attempts of a switch during whose hold the keys have changed. */
  switchAttemptsMax: 3,
  /** Time in which all hosts must follow an order other than the hold. */
  orderWaitMs: 30_000,
  /** Time in which a host must report its survey or its comparison. A comparison that finds a difference takes at least 3 s. */
  reportWaitMs: 15_000,
  /** Lease of the server that carries out a command. The other servers abort its switch after this time. */
  commandLeaseMs: 5000,
  /** Time for which a redirect waits for a pause on an older connection, before it resets that connection. */
  quietWaitMs: 3000,
  /** Time after the way back in which a holder that has lost its session can still release its lock. */
  releaseWaitMs: 6000,
  /** Time after a switch in which a blocking query may have an index of the other side, and then waits only a second. */
  foreignIndexMs: 11 * 60_000,
  /** Maximum number of indexes that an agent remembers for that purpose. */
  knownIndexesMax: 100_000,
  /** Timeout of a server's request to Consul. */
  consulTimeoutMs: 60_000,
  /** Timeout of an agent's own request to Consul. */
  localTimeoutMs: 4000,
  /** Maximum size of an answer of Consul, such as the list of all keys. */
  answerBytesMax: 480 * 1024 * 1024,
  /** Requests or transactions that a copy has in progress. */
  copiesMax: 8,
  /** Maximum number of entries that exist on only one side on purpose. */
  unsharedMax: 2000,
  /** Maximum number of free keys whose lock delay a switch looks up in Consul. */
  lockDelayProbesMax: 640,
  /** Interval at which servers look after the Consul that was left. */
  watchEveryMs: 3000,
  /** Maximum number of services whose names a host resolves on both sides before a switch. */
  comparedNamesMax: 32,
  /** Timeout of each question of that comparison. */
  probeTimeoutMs: 2000,
  /** Maximum number of findings of one kind that a host reports. */
  findingsMax: 50,
} as const;
