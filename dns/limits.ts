/** Limits of the DNS server, with their defaults. docs/reference/limits.md lists those that users meet. */
export const dnsLimitDefaults = {
  /** Largest UDP reply with EDNS; 1232 passes every path without fragments (dnsflagday.net/2020). */
  udpBytesMax: 1232,
  /** The same at a loopback address of the agent, where nothing is fragmented. HAProxy does not retry over TCP, and accepts that much. */
  loopbackUdpBytesMax: 8192,
  /** Concurrent UDP queries per address, apart from cached responses; more are dropped. */
  udpInflightMax: 1024,
  /** Receive buffer of a UDP socket. */
  udpReceiveBufferBytes: 1 << 20,
  /** TCP connections per address. */
  tcpConnectionsMax: 256,
  /** Concurrent queries per connection. */
  tcpInflightPerConnectionMax: 64,
  /** Idle time after which a connection closes. */
  tcpIdleTimeoutMs: 10_000,
  /** A larger query over TCP closes its connection. */
  tcpQueryBytesMax: 4096,
  /** Maximum size of replies that a TCP client has not read; more close its connection. */
  tcpUnreadReplyBytesMax: 256 << 10,
  /** Interval between two checks of the certificate for DNS over TLS. */
  certificateRefreshMs: 10_000,
  /** Equal UDP replies per second to one client network outside of the fabric; 0 disables the limit. */
  rateLimitPerSecond: 200,
  /** One in this many replies above the limit asks the client to use TCP; the others are dropped. */
  rateLimitSlip: 2,
  /** Number of combinations of network and reply kind that are counted, per address. */
  rateLimitEntriesMax: 16_384,
  /** Prefix length of an IPv4 network that counts as one client. */
  rateLimitPrefix4Bits: 24,
  /** Prefix length of an IPv6 network that counts as one client. */
  rateLimitPrefix6Bits: 56,
  /** Maximum TTL of names in our own domains while no server is reachable (RFC 8767). */
  staleTtlSecondsMax: 30,
  /** Time from a query to SERVFAIL when the catalog or an upstream does not respond. */
  replyTimeoutMs: 5000,
  /** Time that systemd-resolved gets for a container's name without a dot, which it would search on the LAN for seconds. */
  shortNameMs: 500,
  /** Time that the upstream servers get to show that a name of Heddle's own making, such as `shop-db`, also exists outside. */
  outsideNameMs: 750,
  /** Timeout of one attempt at one upstream; over UDP up to three times as long for one that is measured to be slow. */
  forwardTimeoutMs: 1500,
  /** Attempts per query. */
  forwardTriesMax: 3,
  /** Different queries in progress upstream; more return SERVFAIL. */
  forwardInflightMax: 512,
  /** Forwarded questions that are sent to a second server before the first has failed. */
  forwardHedgesMax: 64,
  /** Minimum time before another server is asked in parallel. */
  forwardHedgeMinMs: 250,
  /** Time that a failed upstream is skipped; doubles each time. */
  forwardRestMinMs: 1000,
  /** Maximum of that time. */
  forwardRestMaxMs: 4000,
  /** Idle time after which a connection to a server closes. */
  forwardStreamIdleMs: 10_000,
  /**
   * Interval between checks whether a resolver on this host forwards questions back to us; a tenth of it once it does,
   * or when it does not reply.
   */
  forwardLoopCheckMs: 10_000,
  /** Time for which an expired answer is kept, in case no server responds. */
  forwardStaleSecondsMax: 86_400,
  /** Time that a client waits for a fresh answer when an expired one exists. */
  forwardStaleAfterMs: 1800,
  /** Time after a failure during which an expired answer is returned without a new request. */
  forwardStaleRetryMs: 30_000,
  /** Time after a failure during which the same question fails without a new request. */
  forwardFailureMs: 1000,
  /** Forwarded answers in the cache. */
  forwardCacheEntriesMax: 10_000,
  /** Memory of that cache. */
  forwardCacheBytesMax: 16 << 20,
  /** Maximum TTL of a forwarded answer. */
  forwardTtlSecondsMax: 86_400,
  /** Maximum TTL of a negative answer. */
  forwardNegativeTtlSecondsMax: 10_800,
  /** Interval at which `/etc/resolv.conf` is checked for changes. */
  resolvConfRefreshMs: 1000,
  /** Maximum number of SkyDNS stub zones, and of servers per zone; more are ignored. */
  stubZonesMax: 256,
  /** Servers per stub zone. */
  stubServersMax: 16,
  /** Interval between two reads of the stub zones, in addition to those after changes. */
  stubRefreshMs: 60_000,
  /** Cached responses; the least recently queried ones are dropped first. */
  readyEntriesMax: 262_144,
  /** Their size per thread, plus 16 MiB of index. */
  readyBytesMax: 48 << 20,
  /** Services whose instances are monitored for flapping; the one unchanged for longest is dropped. */
  dampedServicesMax: 4096,
  /** Maximum number of instances in Mesos-DNS's list of all tasks; a longer list is refused. */
  mesosTasksMax: 10_000,
};

export type DnsLimits = Readonly<typeof dnsLimitDefaults>;
