/** Limits and intervals of the control protocol, each with its default. Times are in milliseconds. */
export interface ControlServerLimits {
  /** Maximum number of connected agents. */
  readonly sessionsMax: number;
  /**
   * Accept queue for plain-text connections, long enough for all agents after a restart; the kernel caps it at
   * somaxconn.
   */
  readonly acceptQueueMax: number;
  /** Maximum number of TCP connections between accept and the agent's welcome; others wait unread. */
  readonly enteringMax: number;
  /** Queued connections. */
  readonly pendingConnectionsMax: number;
  /** Connections queued longer are closed. Must be below the agents' `handshakeTimeoutMs`. */
  readonly pendingConnectionMs: number;
  /** A connection whose agent is not welcomed within this time frees its slot for the next one. */
  readonly enterMs: number;
  /** Maximum number of concurrent joins; other agents wait in order of arrival. */
  readonly joinsMax: number;
  /** Maximum size of a message in either direction. */
  readonly messageMaxBytes: number;
  /** Maximum unsent bytes per agent connection; later changes are merged. */
  readonly sendWindowBytes: number;
  /** Approximate size of the parts of a long view update. */
  readonly viewPartBytes: number;
  /** Views per agent. */
  readonly viewsPerAgentMax: number;
  /** Maximum number of open views on the server, for all agents together. */
  readonly viewsOpenMax: number;
  /** Maximum number of keys in the view of a key/value subtree; a larger one is reported without keys. */
  readonly viewKeysMax: number;
  /** Maximum size of a value in such a view; a larger one is omitted. */
  readonly viewKeyBytesMax: number;
  /** How long a view without subscribers is kept for agents that reconnect. */
  readonly viewLingerMs: number;
  /** Maximum number of views kept without subscribers. */
  readonly viewsLingeringMax: number;
  /** Number of changes kept per view for agents that resume or lag; agents further behind get a snapshot. */
  readonly historyChangesMax: number;
  /** Items in these changes. */
  readonly historyItemsMax: number;
  /** Maximum wait for this server to reach the revision that an agent has seen on another one. */
  readonly catchUpMs: number;
  /** Maximum number of concurrent calls per agent, which is the sum of the agent's two limits. */
  readonly callsPerAgentMax: number;
  /** Concurrent calls of all agents. */
  readonly callsMax: number;
  /** Maximum number of registration messages per agent that wait for the store. */
  readonly registrationsPendingMax: number;
  /** Timeout for a new connection to open a stream, and for a new stream to send its hello. */
  readonly helloTimeoutMs: number;
  /** Maximum interval between heartbeats of an agent. */
  readonly heartbeatIntervalMs: number;
  /** Minimum interval between heartbeats of an agent, used on servers with few agents. */
  readonly heartbeatMinMs: number;
  /** Approximate total heartbeat rate above which newly connected agents get a longer interval. */
  readonly heartbeatsPerSecond: number;
  /** Silence after which a session ends; an agent that knows another server waits less (`silenceMinMs`). */
  readonly deadAfterMs: number;
  /** TTL of a node's liveness; then the node is critical. */
  readonly liveTtlMs: number;
  /** Time per node that all nodes count as alive after a restart of the only server. */
  readonly returnPerNodeMs: number;
  /** Agents per second that must still be returning for that time to be extended. */
  readonly returnRateMin: number;
  /** Maximum of that time. */
  readonly returnMaxMs: number;
  /** Maximum interval between renewals of a node lease; at most a tenth of the promised time. */
  readonly renewEveryMs: number;
  /** Time for other nodes to return empty blocks before a pool is reported as full. */
  readonly emptyBlocksWaitMs: number;
  /** Maximum number of questions of other nodes that an agent answers at the same time. */
  readonly questionsMax: number;
  /** Timeout for the answer to such a question. */
  readonly questionTimeoutMs: number;
  /** Maximum size of such a question. */
  readonly questionMaxBytes: number;
  /** Maximum size of its answer. */
  readonly answerMaxBytes: number;
  /** Maximum size of a node's report; a larger one is ignored. */
  readonly reportMaxBytes: number;
}

export const controlServerLimits: ControlServerLimits = {
  sessionsMax: 20_000,
  acceptQueueMax: 4096,
  enteringMax: 128,
  pendingConnectionsMax: 16_384,
  pendingConnectionMs: 4000,
  enterMs: 2000,
  joinsMax: 64,
  messageMaxBytes: 8 * 1024 * 1024,
  sendWindowBytes: 1024 * 1024,
  viewPartBytes: 256 * 1024,
  viewsPerAgentMax: 10_000,
  viewsOpenMax: 100_000,
  viewKeysMax: 1024,
  viewKeyBytesMax: 4096,
  viewLingerMs: 60_000,
  viewsLingeringMax: 4096,
  historyChangesMax: 256,
  historyItemsMax: 8192,
  catchUpMs: 5000,
  callsPerAgentMax: 1152,
  callsMax: 20_000,
  registrationsPendingMax: 4,
  helloTimeoutMs: 10_000,
  heartbeatIntervalMs: 2000,
  heartbeatMinMs: 250,
  heartbeatsPerSecond: 200,
  deadAfterMs: 6000,
  liveTtlMs: 10_000,
  returnPerNodeMs: 5,
  returnRateMin: 10,
  returnMaxMs: 180_000,
  renewEveryMs: 600_000,
  emptyBlocksWaitMs: 500,
  questionsMax: 4,
  questionTimeoutMs: 15_000,
  questionMaxBytes: 8 * 1024,
  answerMaxBytes: 256 * 1024,
  reportMaxBytes: 32 * 1024,
};

export interface ControlClientLimits {
  /** Message in either direction. */
  readonly messageMaxBytes: number;
  /** Subscribed views. */
  readonly viewsMax: number;
  /** Maximum delay before a change is written to the cache; changes of the `fabric` view are written immediately. */
  readonly viewSaveDelayMs: number;
  /** Interval at which the cache records that all views are current. */
  readonly viewStampMs: number;
  /** Delay before subscribing again to a view that the server could not read from its store. */
  readonly viewRetryMs: number;
  /** Number of concurrent calls from which the agent refuses blocking queries and event streams. */
  readonly callsMax: number;
  /** Further calls, which only other requests may use. */
  readonly callsReserved: number;
  /** First timeout for a TCP connection to a server; doubled after each expiry, up to 4 s. */
  readonly connectTimeoutMs: number;
  /** Hedging delay: time before the next server is tried in parallel. Up to the same time is added at random. */
  readonly hedgeMs: number;
  /** Timeout for each step of the handshake with a server, which may have to admit all its agents at once. */
  readonly handshakeTimeoutMs: number;
  /** Timeout for the welcome, during which the server writes to the store. */
  readonly welcomeTimeoutMs: number;
  /** Delay after all servers failed; doubled each time, with jitter. */
  readonly backoffMinMs: number;
  /** Maximum delay. */
  readonly backoffMaxMs: number;
  /** Maximum delay in a small fabric, while no server can be reached. */
  readonly backoffSmallMaxMs: number;
  /** In a larger fabric that maximum is this time per node, up to `backoffMaxMs`. */
  readonly backoffPerNodeMs: number;
  /** A connection that is lost sooner counts as failed. */
  readonly stableAfterMs: number;
  /**
   * Minimum silence after which another server is tried, if there is one. The actual timeout is at least one and a half
   * heartbeats. It doubles after each loss by silence, up to half of the server's `deadAfterMs`.
   */
  readonly silenceMinMs: number;
  /** A connection that lasted this long resets the silence timeout to its minimum. */
  readonly calmAfterMs: number;
  /** Maximum time after the agent's start or the loss of a connection during which requests wait for a server. */
  readonly failoverHoldMs: number;
  /** Timeout for a block or static claim. */
  readonly callTimeoutMs: number;
  /** Default timeout for a forwarded HTTP request: Consul's longest blocking query with its jitter. */
  readonly httpTimeoutMs: number;
  /** Timeout for the answer of another node; longer than the server's `questionTimeoutMs`. */
  readonly answerTimeoutMs: number;
  /** Interval at which registrations are compared with the server's; up to a quarter is added at random. */
  readonly antiEntropyMs: number;
  /** Maximum size of this node's services and checks as JSON; they must fit into one message. */
  readonly registrationsMaxBytes: number;
  /** Delay after a registration was refused; doubled each time. */
  readonly registrationRetryMinMs: number;
  /** Maximum delay. */
  readonly registrationRetryMaxMs: number;
}

export const controlClientLimits: ControlClientLimits = {
  messageMaxBytes: 8 * 1024 * 1024,
  viewsMax: 10_000,
  viewSaveDelayMs: 1000,
  viewStampMs: 30_000,
  viewRetryMs: 1000,
  callsMax: 1024,
  callsReserved: 128,
  connectTimeoutMs: 1000,
  hedgeMs: 200,
  handshakeTimeoutMs: 5000,
  welcomeTimeoutMs: 10_000,
  backoffMinMs: 250,
  backoffMaxMs: 10_000,
  backoffSmallMaxMs: 1500,
  backoffPerNodeMs: 20,
  stableAfterMs: 1000,
  silenceMinMs: 750,
  calmAfterMs: 60_000,
  failoverHoldMs: 5000,
  callTimeoutMs: 5000,
  httpTimeoutMs: 660_000,
  answerTimeoutMs: 20_000,
  antiEntropyMs: 60_000,
  registrationsMaxBytes: 7 * 1024 * 1024,
  registrationRetryMinMs: 1000,
  registrationRetryMaxMs: 15_000,
};
