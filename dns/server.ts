/**
 * The DNS server, which combines resolver, forwarder and listeners. Startup is all or nothing: if one address is
 * unavailable, the others are released. Shutdown is graceful for TCP.
 */

import { randomInt } from "node:crypto";
import type { Ip } from "../base/addr/index.ts";
import { type Durations, waitAtMost } from "../base/clock/index.ts";
import { isDefect, reportDefect } from "../base/defects/index.ts";
import { drainMs, socketKeeper } from "../base/files/index.ts";
import { noteLimited } from "../base/queue/index.ts";
import { ownerOf } from "./client-shares.ts";
import { Counters, type DnsStats } from "./counters.ts";
import type { ExplainParts } from "./explain/explain.ts";
import type { ExplainQuestion, Explanation } from "./explain/explanation.ts";
import { FailureLog } from "./failure-log.ts";
import { ResponseCache } from "./fast/response-cache.ts";
import { WorkerUdpListener } from "./fast/worker-listener.ts";
import { Certificate } from "./listen/certificate.ts";
import type { Endpoint } from "./listen/endpoint.ts";
import { TcpListener } from "./listen/tcp.ts";
import { UdpListener } from "./listen/udp.ts";
import { Forwarders } from "./make-forwarder.ts";
import { type DnsServerOptions, type SettledOptions, settleOptions } from "./options.ts";
import type { BeforeDocker, ReservedName } from "./resolver/neighbours.ts";
import type { ResolverOptions } from "./resolver/resolver.ts";
import { Resolvers } from "./resolver/resolvers.ts";
import { CookieJar } from "./serve/cookie.ts";
import { clientView } from "./serve/edns-options.ts";
import { type ClientFacts, Exchange, staleNotice } from "./serve/exchange.ts";
import { exemptRanges, RateAdmission } from "./serve/rate-admission.ts";
import type { RateLimitOptions } from "./serve/rate-limit.ts";
import { soleQuestion } from "./serve/reply.ts";
import { StubZones } from "./skydns/stub-zones.ts";
import { decodeMessage } from "./wire/decode.ts";
import { rcodes } from "./wire/numbers.ts";

export interface DnsServer {
  /**
   * Starts listening. Returns the endpoints, with the chosen port where 0 was given. @throws DNS_LISTEN_FAILED,
   * DNS_TLS_FAILED
   */
  start(): Promise<readonly Endpoint[]>;
  /** Endpoints for DNS over TLS; empty without a certificate. */
  tlsEndpoints(): readonly Endpoint[];
  stop(): Promise<void>;
  stats(): DnsStats;
  /** Times to answer the queries that had no cached response. */
  readonly durations: Durations;
  /** Returns the answer to a question and the reason for it. Works without listening, too. @throws DNS_INVALID_NAME */
  explain(question: ExplainQuestion): Promise<Explanation>;
  /**
   * Returns the reply to a UDP query that was meant for Docker's resolver, and undefined if that resolver shall get it. Works
   * without listening, too.
   */
  answerForContainer(query: Uint8Array, client: Ip, rules: BeforeDocker): Promise<Uint8Array | undefined>;
}

/** Number of attempts to find a port that is free for both transports. */
const anyPortTriesMax = 8;

/** @throws DNS_INVALID_OPTION, ADDR_INVALID_NAME */
export function dnsServer(options: DnsServerOptions): DnsServer {
  return new Server(settleOptions(options));
}

class Server implements DnsServer {
  readonly #options: SettledOptions;
  readonly #counters = new Counters();
  readonly #forwarders: Forwarders | undefined;
  readonly #stubs: StubZones | undefined;
  readonly #resolvers: Resolvers;
  readonly #exchange: Exchange;
  readonly #resolverOptions: ResolverOptions;
  readonly #exchangeOptions: ExplainParts["exchange"];
  readonly #exempt: ReturnType<typeof exemptRanges>;
  readonly #admission: RateAdmission;
  #endpoints: readonly Endpoint[] = [];
  #tlsEndpoints: readonly Endpoint[] = [];
  readonly #cache: ResponseCache;
  #udp: (UdpListener | WorkerUdpListener)[] = [];
  #tcp: TcpListener[] = [];
  #unsubscribe: () => void = () => {};

  constructor(options: SettledOptions) {
    this.#options = options;
    this.#stubs = this.#makeStubs(options);
    this.#forwarders =
      options.forward &&
      new Forwarders(
        options,
        options.forward,
        ({ address, port }) => this.#endpoints.some((own) => own.address === address && own.port === port),
        this.#stubs,
      );
    this.#resolverOptions = {
      ...options,
      nameserverAddresses: () => options.listen.map(({ address }) => address),
    };
    this.#resolvers = new Resolvers(this.#resolverOptions);
    const { limits, clock } = options;
    const cookies = new CookieJar(options.cookies);
    this.#exempt = exemptRanges(options.unlimited, clock);
    this.#admission = new RateAdmission(this.#rate(), randomInt(0x7fffffff), clock, this.#exempt);
    this.#cache = new ResponseCache(this.#bounds(), options.random, { cookies, admission: this.#admission });
    this.#exchangeOptions = {
      forwarderOf: (client) => this.#forwarders?.of(client),
      mayForward: options.forward?.allowed ?? (() => false),
      guard: options.forward?.guard,
      facts: { recursionAvailable: options.forward !== undefined, udpBytesMax: limits.udpBytesMax },
      cookies,
      admission: this.#admission,
      idleTimeoutMs: limits.tcpIdleTimeoutMs,
      staleSinceMs: () => options.catalog.staleSinceMs?.(),
      staleTtlSeconds: limits.staleTtlSecondsMax,
      clock,
      random: options.random,
      replyTimeoutMs: limits.replyTimeoutMs,
      shortNameMs: limits.shortNameMs,
      outsideNameMs: limits.outsideNameMs,
      searchDomainsOf: options.neighbours.searchDomainsOf,
    };
    const failures = new FailureLog(options.log, clock);
    this.#exchange = new Exchange({
      ...this.#exchangeOptions,
      resolvers: this.#resolvers,
      cache: this.#cache,
      onReply: (rcode) => this.#counters.noteReply(rcode),
      onFailure: (question, error) => failures.note(question, error),
    });
  }

  async start(): Promise<readonly Endpoint[]> {
    const stopCatalog = this.#options.catalog.onChange((change) => {
      this.#resolvers.noteChange();
      this.#cache.change(change);
      this.#noteAge();
    });
    const stopNetworks = this.#options.networks?.onChange(() => this.#noteNetworks());
    this.#noteNetworks();
    this.#unsubscribe = () => {
      stopCatalog();
      stopNetworks?.();
    };
    this.#noteAge();
    this.#stubs?.start();
    try {
      const endpoints: Endpoint[] = [];
      for (const endpoint of this.#options.listen) endpoints.push(await this.#listen(endpoint));
      if (this.#options.tls) await this.#listenTls(this.#options.tls);
      this.#endpoints = endpoints;
      return endpoints;
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  async stop(): Promise<void> {
    this.#unsubscribe();
    this.#unsubscribe = () => {};
    this.#stubs?.stop();
    const listeners = [...this.#udp, ...this.#tcp];
    this.#udp = [];
    this.#tcp = [];
    const stopped = Promise.all(listeners.map((listener) => listener.stop()));
    // The queries in progress still need the forwarder.
    if (socketKeeper()) await waitAtMost(this.#options.clock, drainMs, stopped);
    this.#forwarders?.close();
    await stopped;
  }

  #noteNetworks(): void {
    const tenancy = this.#options.networks?.tenancy?.();
    this.#cache.setScopes([...(tenancy?.owned.keys().map((tenant) => tenancy.poolsOf(tenant)) ?? [])]);
  }

  /** Cached responses must also report that names of our own domains may be out of date. */
  #noteAge(): void {
    const since = this.#options.catalog.staleSinceMs?.();
    this.#cache.setNotice(since === undefined ? undefined : staleNotice(since, rcodes.NOERROR));
  }

  async explain(question: ExplainQuestion): Promise<Explanation> {
    const { explain } = await import("./explain/explain.ts");
    return explain(question, {
      resolver: this.#resolverOptions,
      exchange: this.#exchangeOptions,
      isCached: (query, client) => this.#cache.has(query, client),
      clock: this.#options.clock,
    });
  }

  async answerForContainer(query: Uint8Array, ip: Ip, rules: BeforeDocker): Promise<Uint8Array | undefined> {
    let verdict: ReservedName | boolean | undefined;
    try {
      const message = decodeMessage(query);
      const question = message.opcode === 0 ? soleQuestion(message) : undefined;
      if (!question) return undefined;
      const outside = this.#exchange.outsideLookup(question, ip);
      const isOurs = async () => (await this.#resolvers.of(ip)).precedesDocker(question, ip, rules, outside);
      verdict = await waitAtMost(this.#options.clock, rules.waitMs, isOurs());
      if (!verdict) return undefined;
    } catch {
      // The server that the client has asked decides.
      return undefined;
    }
    this.#counters.udp++;
    return this.#timed(query, { ip, transport: "udp", ...(verdict !== true && { reserved: verdict }) });
  }

  get durations(): Durations {
    return this.#counters.durations;
  }

  stats(): DnsStats {
    const { udp, tcp, ready, dropped } = this.#counters;
    const none = { asked: 0, cacheHits: 0, stale: 0, failed: 0, inflight: 0, cached: 0, upstreams: [] };
    const threads = this.#udp.flatMap((listener) => ("counts" in listener ? [listener.counts()] : []));
    const cachedInThreads = threads.reduce((sum, each) => sum + each.ready, 0);
    return {
      udp: udp + cachedInThreads,
      tcp,
      ready: ready + cachedInThreads,
      readyInThreads: cachedInThreads,
      dropped: threads.reduce((sum, each) => sum + each.dropped, dropped),
      limited: threads.reduce(
        (sum, each) => sum + each.limited,
        this.#admission.slipped + this.#admission.dropped,
      ),
      replies: this.#counters.replies(),
      tcpConnections: this.#tcp.reduce((sum, listener) => sum + listener.connections, 0),
      readyEntries: this.#cache.size,
      forward: this.#forwarders?.stats() ?? none,
    };
  }

  async #listenTls({ port, ...files }: NonNullable<SettledOptions["tls"]>): Promise<void> {
    const { listen, limits, clock, log } = this.#options;
    const failed = (error: unknown) =>
      log("error", "the new TLS certificate is invalid; the previous one stays in use", { error });
    const endpoints: Endpoint[] = [];
    for (const { address } of listen) {
      const certificate = new Certificate(files, limits.certificateRefreshMs, clock, failed);
      const listener = this.#tcpListener(certificate);
      endpoints.push(await listener.start({ address, port }));
      this.#tcp.push(listener);
    }
    this.#tlsEndpoints = endpoints;
  }

  tlsEndpoints(): readonly Endpoint[] {
    return this.#tlsEndpoints;
  }

  /** Uses the same port for both transports. With port 0, it tries another free port if this one is taken for TCP. */
  async #listen(endpoint: Endpoint, triesLeft = anyPortTriesMax): Promise<Endpoint> {
    const udp = this.#udpListener();
    const bound = await udp.start(endpoint);
    const tcp = this.#tcpListener();
    try {
      await tcp.start(bound);
    } catch (error) {
      await udp.stop();
      if (endpoint.port === 0 && triesLeft > 0) return this.#listen(endpoint, triesLeft - 1);
      throw error;
    }
    this.#udp.push(udp);
    this.#tcp.push(tcp);
    return bound;
  }

  #udpListener(): UdpListener | WorkerUdpListener {
    const { limits, udp, clock, log } = this.#options;
    const counters = this.#counters;
    const handlers = {
      cached: (query: Uint8Array, ip: Ip) => {
        const reply = this.#cache.reply(query, clientView({ ip }, clock.wallMs()));
        if (reply) counters.ready++;
        if (reply) counters.udp++;
        return reply;
      },
      handle: (query: Uint8Array, ip: Ip) => {
        counters.udp++;
        return this.#timed(query, { ip, transport: "udp" });
      },
      onDropped: () => {
        counters.dropped++;
      },
      onLimited: noteLimited(clock, "DNS queries in progress"),
      ownerOf: (client: string) => ownerOf(this.#options, client),
    };
    const udpLimits = {
      inflightMax: limits.udpInflightMax,
      receiveBufferBytes: limits.udpReceiveBufferBytes,
    };
    if (udp === "main") return new UdpListener(handlers, udpLimits);
    return new WorkerUdpListener(handlers, this.#cache, {
      onDemand: udp === "worker on demand",
      bounds: this.#bounds(),
      limits: udpLimits,
      clock,
      cookies: this.#options.cookies,
      rate: this.#rate(),
      exempt: this.#exempt,
      onEnded: (error) => {
        log("error", "the DNS thread stopped; the main thread answers until it runs again", { error });
        if (isDefect(error)) reportDefect("run the DNS thread", error);
      },
    });
  }

  async #timed(query: Uint8Array, client: ClientFacts): Promise<Uint8Array | undefined> {
    const startMs = performance.now();
    const reply = await this.#exchange.handle(query, client);
    this.#counters.durations.note(performance.now() - startMs);
    return reply;
  }

  #tcpListener(certificate?: Certificate): TcpListener {
    const { limits, clock } = this.#options;
    const counters = this.#counters;
    return new TcpListener(
      {
        handle: (query, ip) => {
          counters.tcp++;
          return this.#timed(query, { ip, transport: certificate ? "tls" : "tcp" });
        },
        onDropped: () => {
          counters.dropped++;
        },
        onLimited: noteLimited(clock, "DNS connections"),
      },
      {
        connectionsMax: limits.tcpConnectionsMax,
        inflightPerConnectionMax: limits.tcpInflightPerConnectionMax,
        idleTimeoutMs: limits.tcpIdleTimeoutMs,
        queryBytesMax: limits.tcpQueryBytesMax,
        unreadReplyBytesMax: limits.tcpUnreadReplyBytesMax,
      },
      clock,
      certificate,
    );
  }

  #rate(): RateLimitOptions {
    const { limits } = this.#options;
    return {
      perSecond: limits.rateLimitPerSecond,
      slip: limits.rateLimitSlip,
      entriesMax: limits.rateLimitEntriesMax,
      prefix4Bits: limits.rateLimitPrefix4Bits,
      prefix6Bits: limits.rateLimitPrefix6Bits,
    };
  }

  /** When a stub zone changes, responses cached for names below it are invalid. */
  #makeStubs({ stubDomain, catalog, clock, domains, namingSchemes: schemes, limits, log }: SettledOptions) {
    if (stubDomain === undefined) return undefined;
    return new StubZones({
      catalog,
      clock,
      domain: stubDomain,
      domains: [...domains, ...schemes.map(({ domain }) => domain)],
      zonesMax: limits.stubZonesMax,
      serversMax: limits.stubServersMax,
      refreshMs: limits.stubRefreshMs,
      onChange: () => this.#cache.change({ kind: "all" }),
      onFailure: (error) => log("warn", "read the stub zones of SkyDNS", { error }),
    });
  }

  #bounds() {
    const { readyEntriesMax, readyBytesMax, udpBytesMax } = this.#options.limits;
    return { entriesMax: readyEntriesMax, bytesMax: readyBytesMax, udpBytesMax };
  }
}
