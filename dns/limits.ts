/** Limits of the DNS server, with their defaults. docs/reference/limits.md lists those that users meet. */
export interface DnsLimits {
  /** Largest UDP reply with EDNS; 1232 passes every path without fragments (dnsflagday.net/2020). */
  readonly udpBytesMax: number;
  /** Concurrent UDP queries per address, apart from cached responses; more are dropped. */
  readonly udpInflightMax: number;
  /** Receive buffer of a UDP socket. */
  readonly udpReceiveBufferBytes: number;
  /** TCP connections per address. */
  readonly tcpConnectionsMax: number;
  /** TCP connections per address and client. */
  readonly tcpConnectionsPerClientMax: number;
  /** Concurrent queries per connection. */
  readonly tcpInflightPerConnectionMax: number;
  /** Idle time after which a connection closes. */
  readonly tcpIdleTimeoutMs: number;
  /** A larger query over TCP closes its connection. */
  readonly tcpQueryBytesMax: number;
  /** Maximum size of replies that a TCP client has not read; more close its connection. */
  readonly tcpUnreadReplyBytesMax: number;
  /** Interval between two checks of the certificate for DNS over TLS. */
  readonly certificateRefreshMs: number;
  /** Equal UDP replies per second to one client network outside of the fabric; 0 disables the limit. */
  readonly rateLimitPerSecond: number;
  /** One in this many replies above the limit asks the client to use TCP; the others are dropped. */
  readonly rateLimitSlip: number;
  /** Number of combinations of network and reply kind that are counted, per address. */
  readonly rateLimitEntriesMax: number;
  /** Prefix length of an IPv4 network that counts as one client. */
  readonly rateLimitPrefix4Bits: number;
  /** Prefix length of an IPv6 network that counts as one client. */
  readonly rateLimitPrefix6Bits: number;
  /** Maximum TTL of names in our own domains while no server is reachable (RFC 8767). */
  readonly staleTtlSecondsMax: number;
  /** Time from a query to SERVFAIL when the catalog or an upstream does not respond. */
  readonly replyTimeoutMs: number;
  /** Timeout of one attempt at one upstream; over UDP up to three times as long for one that is measured to be slow. */
  readonly forwardTimeoutMs: number;
  /** Attempts per query. */
  readonly forwardTriesMax: number;
  /** Different queries in progress upstream; more return SERVFAIL. */
  readonly forwardInflightMax: number;
  /** Forwarded questions that are sent to a second server before the first has failed. */
  readonly forwardHedgesMax: number;
  /** Minimum time before another server is asked in parallel. */
  readonly forwardHedgeMinMs: number;
  /** Time that a failed upstream is skipped; doubles each time. */
  readonly forwardRestMinMs: number;
  /** Maximum of that time. */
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
  /** Forwarded answers in the cache. */
  readonly forwardCacheEntriesMax: number;
  /** Memory of that cache. */
  readonly forwardCacheBytesMax: number;
  /** Maximum TTL of a forwarded answer. */
  readonly forwardTtlSecondsMax: number;
  /** Maximum TTL of a negative answer. */
  readonly forwardNegativeTtlSecondsMax: number;
  /** Interval at which `/etc/resolv.conf` is checked for changes. */
  readonly resolvConfRefreshMs: number;
  /** Maximum number of SkyDNS stub zones, and of servers per zone; more are ignored. */
  readonly stubZonesMax: number;
  /** Servers per stub zone. */
  readonly stubServersMax: number;
  /** Interval between two reads of the stub zones, in addition to those after changes. */
  readonly stubRefreshMs: number;
  /** Cached responses; the least recently queried ones are dropped first. */
  readonly readyEntriesMax: number;
  /** Their size per thread, plus 16 MiB of index. */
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
  forwardRestMaxMs: 4000,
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
