/** Limits and intervals of the control protocol, each with its default. Times are in milliseconds, and those of a LAN. */
export const controlServerLimits = {
  /** Maximum number of connected agents. */
  sessionsMax: 20_000,
  /**
   * Accept queue for plain-text connections, long enough for all agents after a restart; the kernel caps it at
   * somaxconn.
   */
  acceptQueueMax: 4096,
  /** Maximum number of TCP connections between accept and the agent's welcome; others wait unread. */
  enteringMax: 128,
  /** Queued connections. */
  pendingConnectionsMax: 16_384,
  /** Connections queued longer are closed. Must be below the agents' `handshakeTimeoutMs`. */
  pendingConnectionMs: 4000,
  /** A connection whose agent is not welcomed within this time frees its slot for the next one. */
  enterMs: 2000,
  /** Maximum number of concurrent joins; other agents wait in order of arrival. */
  joinsMax: 64,
  /** Maximum size of a message in either direction. */
  messageMaxBytes: 8 * 1024 * 1024,
  /** Maximum unsent bytes per agent connection; later changes are merged. */
  sendWindowBytes: 1024 * 1024,
  /** Approximate size of the parts of a long view update. */
  viewPartBytes: 256 * 1024,
  /** Views per agent. */
  viewsPerAgentMax: 10_000,
  /**
   * Further views that each tenant adds to the limits of an agent and a server. They suffice for `tenantSelectorsMax` in three
   * versions of its policies: in the kernel, being loaded, and waiting.
   */
  viewsPerTenant: 3000,
  /** Maximum number of open views on the server, for all agents together. */
  viewsOpenMax: 100_000,
  /** Maximum number of keys in the view of a key/value subtree; a larger one is reported without keys. */
  viewKeysMax: 1024,
  /** Maximum size of a value in such a view; a larger one is omitted. */
  viewKeyBytesMax: 4096,
  /** How long a view without subscribers is kept for agents that reconnect. */
  viewLingerMs: 60_000,
  /** Maximum number of views kept without subscribers. */
  viewsLingeringMax: 4096,
  /** Number of changes kept per view for agents that resume or lag; agents further behind get a snapshot. */
  historyChangesMax: 256,
  /** Items in these changes. */
  historyItemsMax: 8192,
  /** Maximum wait for this server to reach the revision that an agent has seen on another one. */
  catchUpMs: 5000,
  /** Maximum number of concurrent calls per agent, which is the sum of the agent's two limits. */
  callsPerAgentMax: 1152,
  /** Concurrent requests that all agents forward. */
  callsMax: 20_000,
  /** Further calls, for requests that do not wait and for the agents themselves. */
  callsReserved: 2000,
  /** Maximum number of registration messages per agent that wait for the store. */
  registrationsPendingMax: 4,
  /** Timeout for a new connection to open a stream, and for a new stream to send its hello. */
  helloTimeoutMs: 10_000,
  /** Maximum interval between heartbeats of an agent. */
  heartbeatIntervalMs: 2000,
  /** Minimum interval between heartbeats of an agent, used on servers with few agents. */
  heartbeatMinMs: 250,
  /** Approximate total heartbeat rate above which newly connected agents get a longer interval. */
  heartbeatsPerSecond: 200,
  /** Silence after which a session ends; an agent that knows another server waits less (`silenceMinMs`). */
  deadAfterMs: 6000,
  /** TTL of a node's liveness; then the node is critical. */
  liveTtlMs: 10_000,
  /** Time per node that all nodes count as alive after a restart of the only server. */
  returnPerNodeMs: 5,
  /** Agents per second that must still be returning for that time to be extended. */
  returnRateMin: 10,
  /** Maximum of that time. */
  returnMaxMs: 180_000,
  /** Maximum interval between renewals of a node lease; at most a tenth of the promised time. */
  renewEveryMs: 600_000,
  /** Time for other nodes to return empty blocks before a pool is reported as full. */
  emptyBlocksWaitMs: 500,
  /** Maximum number of questions of other nodes that an agent answers at the same time. */
  questionsMax: 4,
  /** Timeout for the answer to such a question. */
  questionTimeoutMs: 15_000,
  /** Maximum size of such a question. */
  questionMaxBytes: 8 * 1024,
  /** Maximum size of its answer. */
  answerMaxBytes: 256 * 1024,
  /** Maximum size of a node's report; a larger one is ignored. */
  reportMaxBytes: 32 * 1024,
};

export type ControlServerLimits = Readonly<typeof controlServerLimits>;

export const controlClientLimits = {
  /** Message in either direction. */
  messageMaxBytes: 8 * 1024 * 1024,
  /** Subscribed views. */
  viewsMax: 10_000,
  /** Maximum delay before a change is written to the cache; changes of the `fabric` view are written immediately. */
  viewSaveDelayMs: 1000,
  /** Interval at which the cache records that all views are current. */
  viewStampMs: 30_000,
  /** Delay before subscribing again to a view that the server could not read from its store. */
  viewRetryMs: 1000,
  /** Concurrent requests that the agent forwards. */
  callsMax: 1024,
  /** Further calls, for requests that do not wait and for the agent itself. */
  callsReserved: 128,
  /** First timeout for a TCP connection to a server; doubled after each expiry, up to 4 s. */
  connectTimeoutMs: 1000,
  /** Hedging delay: time before the next server is tried in parallel. Up to the same time is added at random. */
  hedgeMs: 200,
  /** Timeout for each step of the handshake with a server, which may have to admit all its agents at once. */
  handshakeTimeoutMs: 5000,
  /** Timeout for the welcome, during which the server writes to the store. With a distant store, it applies to each step. */
  welcomeTimeoutMs: 10_000,
  /** Delay after all servers failed; doubled each time, with jitter. */
  backoffMinMs: 250,
  /** Maximum delay. */
  backoffMaxMs: 10_000,
  /** Maximum delay in a small fabric, while no server can be reached. */
  backoffSmallMaxMs: 1500,
  /** In a larger fabric that maximum is this time per node, up to `backoffMaxMs`. */
  backoffPerNodeMs: 20,
  /** A connection that is lost sooner counts as failed. */
  stableAfterMs: 1000,
  /**
   * Minimum silence after which another server is tried, if there is one. The actual timeout is at least one and a half
   * heartbeats. It doubles after each loss by silence, up to half of the server's `deadAfterMs`.
   */
  silenceMinMs: 750,
  /** Interval between heartbeats while the agent sends nothing else to a nearby server, unless that server asks for a longer one. */
  heartbeatIdleMs: 1000,
  /** A connection that lasted this long resets the silence timeout to its minimum. */
  calmAfterMs: 60_000,
  /** Maximum time after the agent's start or the loss of a connection during which requests wait for a server. */
  failoverHoldMs: 5000,
  /** Timeout for a block or static claim. */
  callTimeoutMs: 5000,
  /** Timeout of a claim for which a container waits. A silent server ends it earlier, with the connection. */
  claimTimeoutMs: 60_000,
  /** Default timeout for a forwarded HTTP request: Consul's longest blocking query with its jitter. */
  httpTimeoutMs: 660_000,
  /** Timeout for the answer of another node; longer than the server's `questionTimeoutMs`. */
  answerTimeoutMs: 20_000,
  /** Interval at which registrations are compared with the server's; up to a quarter is added at random. */
  antiEntropyMs: 60_000,
  /** Maximum size of this node's services and checks as JSON; they must fit into one message. */
  registrationsMaxBytes: 7 * 1024 * 1024,
  /** Delay after a registration was refused; doubled each time. */
  registrationRetryMinMs: 1000,
  /** Maximum delay. */
  registrationRetryMaxMs: 15_000,
};

export type ControlClientLimits = Readonly<typeof controlClientLimits>;
