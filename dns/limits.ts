/** Limits of the DNS server, with their defaults. Described in docs/reference/limits.md. */
export interface DnsLimits {
  /** Largest UDP reply with EDNS; 1232 passes every path without fragments (dnsflagday.net/2020). */
  readonly udpBytesMax: number;
  /** Concurrent UDP queries on the general path, per address; more are dropped. */
  readonly udpInflightMax: number;
  readonly udpReceiveBufferBytes: number;
  /** Per listening address. */
  readonly tcpConnectionsMax: number;
  /** Per listening address and client. */
  readonly tcpConnectionsPerClientMax: number;
  readonly tcpInflightPerConnectionMax: number;
  readonly tcpIdleTimeoutMs: number;
  /** A larger query over TCP closes its connection. */
  readonly tcpQueryBytesMax: number;
  /** Maximum size of replies that a TCP client has not read; more close its connection. */
  readonly tcpUnreadReplyBytesMax: number;
  /** Interval between two checks of the certificate for DNS over TLS. */
  readonly certificateRefreshMs: number;
  /** Equal replies per second over UDP to one network of clients that are not exempt; 0: no limit. */
  readonly rateLimitPerSecond: number;
  /** Every n-th reply above the limit tells the client to retry over TCP; 0: none. */
  readonly rateLimitSlip: number;
  /** Number of combinations of network and reply kind that are counted, per address. */
  readonly rateLimitEntriesMax: number;
  /** Prefix length of an IPv4 network that counts as one client, and of an IPv6 one. */
  readonly rateLimitPrefix4Bits: number;
  readonly rateLimitPrefix6Bits: number;
  /** Maximum TTL of names in our own domains while no server is reachable (RFC 8767). */
  readonly staleTtlSecondsMax: number;
  /** Time from a query to SERVFAIL when the catalog or an upstream does not respond. */
  readonly replyTimeoutMs: number;
  readonly forwardTimeoutMs: number;
  readonly forwardTriesMax: number;
  readonly forwardInflightMax: number;
  /** Forwarded questions that are sent to a second server before the first has failed. */
  readonly forwardHedgesMax: number;
  /** Minimum time before another server is asked in parallel. */
  readonly forwardHedgeMinMs: number;
  /** Time for which a server that did not reply is not asked; doubles with each failure. */
  readonly forwardRestMinMs: number;
  readonly forwardRestMaxMs: number;
  /** Idle time after which a connection to a server closes. */
  readonly forwardStreamIdleMs: number;
  /**
   * Interval between checks whether a resolver on this host forwards questions back to us; a tenth of it once it does,
   * or when it does not reply.
   */
  readonly forwardLoopCheckMs: number;
  /** Time for which an expired answer is kept, in case no server responds. */
  readonly forwardStaleSecondsMax: number;
  /** Time that a client waits for a fresh answer when an expired one exists. */
  readonly forwardStaleAfterMs: number;
  /** Time after a failure during which an expired answer is returned without a new request. */
  readonly forwardStaleRetryMs: number;
  /** Time after a failure during which the same question fails without a new request. */
  readonly forwardFailureMs: number;
  readonly forwardCacheEntriesMax: number;
  readonly forwardCacheBytesMax: number;
  readonly forwardTtlSecondsMax: number;
  readonly forwardNegativeTtlSecondsMax: number;
  readonly resolvConfRefreshMs: number;
  /** Maximum number of SkyDNS stub zones, and of servers per zone; more are ignored. */
  readonly stubZonesMax: number;
  readonly stubServersMax: number;
  /** Interval between two reads of the stub zones, in addition to those after changes. */
  readonly stubRefreshMs: number;
  /** Maximum number of cached responses. Above either limit, those not requested recently are evicted. */
  readonly readyEntriesMax: number;
  readonly readyBytesMax: number;
  /** Services whose instances are monitored for flapping; the one unchanged for longest is dropped. */
  readonly dampedServicesMax: number;
  /** Maximum number of instances in Mesos-DNS's list of all tasks; a longer list is refused. */
  readonly mesosTasksMax: number;
}

export const dnsLimitDefaults: DnsLimits = {
  udpBytesMax: 1232,
  udpInflightMax: 1024,
  udpReceiveBufferBytes: 1 << 20,
  tcpConnectionsMax: 256,
  tcpConnectionsPerClientMax: 32,
  tcpInflightPerConnectionMax: 64,
  tcpIdleTimeoutMs: 10_000,
  tcpQueryBytesMax: 4096,
  tcpUnreadReplyBytesMax: 256 << 10,
  certificateRefreshMs: 10_000,
  rateLimitPerSecond: 200,
  rateLimitSlip: 2,
  rateLimitEntriesMax: 16_384,
  rateLimitPrefix4Bits: 24,
  rateLimitPrefix6Bits: 56,
  staleTtlSecondsMax: 30,
  replyTimeoutMs: 5000,
  forwardTimeoutMs: 1500,
  forwardTriesMax: 3,
  forwardInflightMax: 512,
  forwardHedgesMax: 64,
  forwardHedgeMinMs: 250,
  forwardRestMinMs: 1000,
  forwardRestMaxMs: 30_000,
  forwardStreamIdleMs: 10_000,
  forwardLoopCheckMs: 10_000,
  forwardStaleSecondsMax: 86_400,
  forwardStaleAfterMs: 1800,
  forwardStaleRetryMs: 30_000,
  forwardFailureMs: 1000,
  forwardCacheEntriesMax: 10_000,
  forwardCacheBytesMax: 16 << 20,
  forwardTtlSecondsMax: 86_400,
  forwardNegativeTtlSecondsMax: 10_800,
  resolvConfRefreshMs: 1000,
  stubZonesMax: 256,
  stubServersMax: 16,
  stubRefreshMs: 60_000,
  readyEntriesMax: 262_144,
  readyBytesMax: 48 << 20,
  dampedServicesMax: 4096,
  mesosTasksMax: 10_000,
};
