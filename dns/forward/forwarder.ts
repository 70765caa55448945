/**
 * Forwards questions about names outside our domains to other name servers: those of the longest matching zone,
 * otherwise the default ones.
 *
 * - Order: fresh cached answer, recent failure (RFC 9520), request. Concurrent equal questions are sent once.
 * - When no answer arrives in time, an expired one is returned and marked as such (RFC 8767). An answer that is
 *   requested shortly before its expiry is renewed in advance.
 * - The cache never contains names of our own domains. It is cleared when the list of servers changes (a VPN, another
 *   DHCP lease).
 *
 * Servers that forward questions back to us (loop-check.ts) are only used if there is no other, and only for
 * containers. Such a server may know a second one, so a question that comes back fails at once instead of waiting for
 * itself. A question from this host may come from such a server, and sending it back would make both wait.
 *
 * Stub zones change at runtime and take precedence over our own domains. Questions to their servers carry SkyDNS's
 * mark. A question that arrives with it was sent by a stub zone and is not forwarded to another one (SkyDNS's README,
 * "Stub Zones").
 */

import { LRUCache } from "lru-cache";
import { type Ip, isLoopback } from "../../base/addr/index.ts";
import { waitAtMost } from "../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { noteLimited } from "../../base/queue/index.ts";
import { ClientShares, type OwnerOf } from "../client-shares.ts";
import type { Forwarded, Forwarder } from "../serve/exchange.ts";
import type { ExtendedError } from "../serve/reply.ts";
import type { Message, Question } from "../wire/message.ts";
import { lowerName } from "../wire/name.ts";
import { extendedErrorOption, extendedErrors, rcodes } from "../wire/numbers.ts";
import { AnswerCache, type AnswerCacheLimits, type CachedAnswer, cacheKey } from "./answer-cache.ts";
import { askSeveral, inOrder } from "./ask-several.ts";
import { loopFound } from "./loop-check.ts";
import { isAnswer, type QueryBits, type UpstreamOptions } from "./upstream.ts";
import {
  type FailingUpstream,
  type ForwardZone,
  type StubSource,
  stubMark,
  UpstreamSet,
} from "./upstream-set.ts";

export interface ForwarderOptions extends UpstreamOptions {
  readonly zones: readonly ForwardZone[];
  readonly stubs?: StubSource;
  /** Returns true for names in our own domains. */
  readonly isOurs: (name: string) => boolean;
  readonly triesMax: number;
  /** Maximum number of different questions in progress, which clients share; each uses at most one socket per server. */
  readonly inflightMax: number;
  readonly ownerOf?: OwnerOf;
  /** Maximum number of questions that are sent to a second server before the first has failed. */
  readonly hedgesMax: number;
  readonly hedgeMinMs: number;
  /** Time that a client waits for a fresh answer when an expired one exists. */
  readonly staleAfterMs: number;
  /** Time after a failure during which an expired answer, or else the failure, is returned without a new request. */
  readonly staleRetryMs: number;
  readonly failureMs: number;
  readonly cache: AnswerCacheLimits;
}

export interface UpstreamStats {
  readonly server: string;
  /** True while the server is suspended. */
  readonly rests: boolean;
  /** True when the server forwards our questions back to us. */
  readonly loops: boolean;
  readonly roundTripMs: number;
}

export interface ForwarderStats {
  readonly asked: number;
  readonly cacheHits: number;
  readonly stale: number;
  readonly failed: number;
  readonly inflight: number;
  readonly cached: number;
  readonly upstreams: readonly UpstreamStats[];
  /** Absent if no server has failed. */
  readonly failing?: readonly FailingUpstream[];
}

interface ForwardRequest {
  readonly question: Question;
  readonly bits: QueryBits;
  /** The client to whose share the question counts. */
  readonly asker: string;
  /** True when one of our upstream resolvers may have sent the question. */
  readonly mayBeReturned: boolean;
}

interface PendingRequest {
  readonly work: Promise<Message>;
  /** Aborts when the only remaining servers forward the question back to us. */
  readonly returns: AbortSignal;
}

interface Failure {
  readonly atMs: number;
  readonly message?: Message;
  readonly error?: unknown;
}

export class UpstreamForwarder implements Forwarder {
  readonly #options: ForwarderOptions;
  readonly #upstreams: UpstreamSet;
  #version = 0;
  readonly #cache: AnswerCache;
  readonly #failures: LRUCache<string, Failure>;
  readonly #pending = new Map<string, PendingRequest>();
  readonly #shares: ClientShares;
  #requests = 0;
  #cacheHits = 0;
  #stale = 0;
  #failed = 0;
  #hedges = 0;

  constructor(options: ForwarderOptions) {
    this.#options = options;
    this.#upstreams = new UpstreamSet(options.zones, options.stubs, options);
    const onLimited = noteLimited(options.clock, "forwarded DNS queries");
    this.#shares = new ClientShares(options.inflightMax, onLimited, options.ownerOf);
    this.#cache = new AnswerCache(options.cache, options.clock);
    // Unlike `max`, this allocates nothing in advance.
    this.#failures = new LRUCache({ maxSize: options.cache.entriesMax, sizeCalculation: () => 1 });
  }

  /** @throws DNS_QUERY_FAILED, DNS_FORWARD_LOOP, DNS_FORWARD_OVERLOADED */
  async forward(question: Question, bits: QueryBits, client?: Ip, asker = client): Promise<Forwarded> {
    this.#noteServers();
    const key = cacheKey(question, bits);
    const mayBeReturned = client !== undefined && this.#isResolver(client);
    const request = { question, bits, mayBeReturned, asker: asker ?? "this agent" };
    const cached = this.#cache.get(key);
    if (cached && cached.staleSeconds < 0) {
      this.#cacheHits++;
      if (cached.endsSoon) this.#renew(key, request);
      return replyFor(cached.message, question.name);
    }
    const failure = this.#recentFailure(key, cached !== undefined);
    if (failure && cached) return this.#staleReply(cached, question.name);
    if (failure?.message) return replyFor(failure.message, question.name);
    if (failure) throw failure.error;
    const pending = this.#pending.get(key);
    if (pending && mayBeReturned) {
      return replyFor(await unlessReturned(pending, question), question.name);
    }
    if (cached) return this.#freshOrStale(cached, key, request);
    return replyFor(await this.#start(key, request), question.name);
  }

  returned(query: Message): "question" | "check" | undefined {
    const hasStubMark = query.edns?.options.some(
      ({ code, data }) => code === stubMark.code && Buffer.compare(data, stubMark.data) === 0,
    );
    if (hasStubMark && this.#upstreams.stubOf(query.questions[0]?.name ?? "")) return "question";
    return this.#options.watch.returned(query);
  }

  claims(name: string): boolean | Promise<boolean> {
    const claimed = () => this.#upstreams.stubOf(name) !== undefined;
    return this.#options.stubs?.whenKnown?.then(claimed) ?? claimed();
  }

  hasServerFor(name: string): boolean {
    return this.#upstreams.for(name).some(({ isSuspended, loops }) => !isSuspended && !loops);
  }

  asksResolved(name: string): boolean {
    const servers = this.#upstreams.for(name);
    return servers.length > 0 && servers.every(({ server }) => server.address === "127.0.0.53");
  }

  stats(): ForwarderStats {
    const failing = this.#upstreams.failing();
    return {
      ...(failing.length > 0 && { failing }),
      asked: this.#requests,
      cacheHits: this.#cacheHits,
      stale: this.#stale,
      failed: this.#failed,
      inflight: this.#pending.size,
      cached: this.#cache.size,
      upstreams: [...this.#upstreams.all()].map(([server, { isSuspended: rests, loops, roundTripMs }]) => ({
        server,
        rests,
        loops,
        roundTripMs: Math.round(roundTripMs * 10) / 10,
      })),
    };
  }

  close(): void {
    this.#upstreams.close();
  }

  #recentFailure(key: string, hasStale: boolean): Failure | undefined {
    const failure = this.#failures.get(key);
    if (!failure) return undefined;
    const { staleRetryMs, failureMs, clock } = this.#options;
    return clock.monotonicMs() - failure.atMs < (hasStale ? staleRetryMs : failureMs) ? failure : undefined;
  }

  /** Runs in the background, if the limits allow it. */
  #renew(key: string, request: ForwardRequest): void {
    if (this.#pending.has(key) || this.#pending.size * 2 >= this.#options.inflightMax) return;
    this.#start(key, request).catch(() => undefined);
  }

  async #freshOrStale(cached: CachedAnswer, key: string, request: ForwardRequest): Promise<Forwarded> {
    const { clock, staleAfterMs } = this.#options;
    const { name } = request.question;
    const fresh = this.#start(key, request).catch(() => undefined);
    const message = await waitAtMost(clock, staleAfterMs, fresh);
    return message && isAnswer(message) ? replyFor(message, name) : this.#staleReply(cached, name);
  }

  #staleReply({ message, staleSeconds }: CachedAnswer, name: string): Forwarded {
    this.#stale++;
    const nxdomain = message.rcode === rcodes.NXDOMAIN;
    const code = nxdomain ? extendedErrors.StaleNxdomain : extendedErrors.StaleAnswer;
    return { ...replyFor(message, name), errors: [{ code, text: `expired ${staleSeconds} s ago` }] };
  }

  async #start(key: string, request: ForwardRequest): Promise<Message> {
    const pending = this.#pending.get(key);
    if (pending) return pending.work;
    const { inflightMax } = this.#options;
    const leave = this.#shares.enter(request.asker);
    if (!leave) {
      throw new FabricError(
        "DNS_FORWARD_OVERLOADED",
        `forward ${request.question.name}: ${inflightMax} queries are in progress; check why the upstream servers are slow`,
      );
    }
    const asOf = this.#version;
    const returns = new AbortController();
    const work = this.#ask(request, returns)
      .then(
        (message) => (asOf === this.#upstreams.version() ? this.#learn(key, message) : message),
        (error: unknown) => {
          // A loop that affects a resolver's question does not affect those of containers.
          const isOfResolver = request.mayBeReturned && isFabricError(error, "DNS_FORWARD_LOOP");
          if (!isOfResolver) this.#noteFailure(key, { error });
          throw error;
        },
      )
      .finally(() => {
        this.#pending.delete(key);
        leave();
      });
    this.#pending.set(key, { work, returns: returns.signal });
    return work;
  }

  #learn(key: string, message: Message): Message {
    if (message.rcode === rcodes.SERVFAIL) this.#noteFailure(key, { message });
    else this.#failures.delete(key);
    if (this.#mayKeep(message)) this.#cache.put(key, message);
    return message;
  }

  #noteFailure(key: string, what: Omit<Failure, "atMs">): void {
    this.#failed++;
    this.#failures.set(key, { atMs: this.#options.clock.monotonicMs(), ...what });
  }

  async #ask({ question, bits, mayBeReturned }: ForwardRequest, returns: AbortController): Promise<Message> {
    const { clock, triesMax, hedgeMinMs, hedgesMax } = this.#options;
    const failed = (what: string, cause?: unknown) =>
      new FabricError(
        "DNS_QUERY_FAILED",
        `forward ${question.name || "."}: ${what}; check the upstream servers`,
        { cause },
      );
    this.#requests++;
    for (;;) {
      const all = this.#upstreams.for(question.name);
      if (all.length === 0) throw failed("no upstream server is configured");
      for (const { evidence } of all) evidence.needed(clock.monotonicMs());
      const others = all.filter(({ loops }) => !loops);
      for (const each of all) if (each.loops) each.checkForLoop();
      const evenIfTheyLoop = others.length === 0;
      const servers = all.map(({ server }) => server);
      if (evenIfTheyLoop) returns.abort();
      if (evenIfTheyLoop && mayBeReturned) throw loopFound(question, servers);
      const options = {
        clock,
        triesMax: evenIfTheyLoop ? all.length : triesMax,
        hedgeMinMs,
        evenIfTheyLoop,
        mayHedge: () => this.#hedges < hedgesMax && ++this.#hedges > 0,
        endHedge: () => {
          this.#hedges--;
        },
      };
      try {
        const ordered = inOrder(evenIfTheyLoop ? all : others);
        for (const standby of ordered.slice(1)) standby.checkStandby();
        const reply = await askSeveral(ordered, question, bits, options);
        if (!evenIfTheyLoop || isAnswer(reply)) return reply;
      } catch (cause) {
        // Repeats the round without the servers that were found to loop.
        if (others.some(({ loops }) => loops)) continue;
        if (!evenIfTheyLoop) throw failed(`none of ${others.length} upstream servers responded`, cause);
      }
      throw loopFound(question, servers);
    }
  }

  /** Clients on this host may be resolvers, and so may containers that are our upstreams. */
  #isResolver(client: Ip): boolean {
    return (
      isLoopback(client) || [...this.#upstreams.all()].some(([, { server }]) => server.address === client)
    );
  }

  /** Clears the cache when the servers have changed, since the new ones may know other names. */
  #noteServers(): void {
    const version = this.#upstreams.version();
    if (version === this.#version) return;
    this.#version = version;
    this.#cache.clear();
    this.#failures.clear();
  }

  #mayKeep({ answers, authorities, additionals }: Message): boolean {
    return ![...answers, ...authorities, ...additionals].some(
      ({ name }) => this.#options.isOurs(name) && this.#upstreams.stubOf(name) === undefined,
    );
  }
}

/** Returns the answer, unless the question is our own and came back: it would wait for itself. */
function unlessReturned({ work, returns }: PendingRequest, question: Question): Promise<Message> {
  return new Promise((resolve, reject) => {
    const giveUp = () => reject(loopFound(question, []));
    work
      .then(resolve)
      .catch(reject)
      .finally(() => returns.removeEventListener("abort", giveUp));
    if (returns.aborted) giveUp();
    else returns.addEventListener("abort", giveUp, { once: true });
  });
}

/** Returns the answer with the name in the case of this client's question, and with the server's extended errors. */
function replyFor(message: Message, name: string): Forwarded {
  const lower = lowerName(name);
  const answers = message.answers.map((record) =>
    lowerName(record.name) === lower ? { ...record, name } : record,
  );
  return { message: { ...message, answers }, errors: errorsOf(message) };
}

function errorsOf({ edns }: Message): readonly ExtendedError[] {
  return (edns?.options ?? [])
    .filter(({ code, data }) => code === extendedErrorOption && data.length >= 2)
    .map(({ data }) => {
      const [high = 0, low = 0] = data;
      return { code: (high << 8) | low, text: Buffer.from(data.subarray(2)).toString("utf8") };
    });
}
