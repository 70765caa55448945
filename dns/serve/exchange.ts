/**
 * The general path: one query in, one reply out. Any query can take it, and the fast path must give the same replies.
 * Order of the checks: the bytes are a query (otherwise no reply), it can be parsed (otherwise FORMERR), its kind is
 * supported, it has the required cookie. Then follow names in our domains, and forwarding for permitted clients.
 *
 * Every query that can be parsed gets a reply within `replyTimeoutMs`, whatever fails internally. The only exception is
 * the rate limit for UDP.
 */
import { type Ip, isLoopback } from "../../base/addr/index.ts";
import { type Clock, waitAtMost } from "../../base/clock/index.ts";
import { isDefect, reportDefect } from "../../base/defects/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import type { Resolution } from "../naming/resolution.ts";
import type { OutsideLookup, OutsideName, ReservedName } from "../resolver/neighbours.ts";
import type { Resolvers } from "../resolver/resolvers.ts";
import { decodeMessage } from "../wire/decode.ts";
import { encodeMessage } from "../wire/encode.ts";
import { type EdnsOption, emptyMessage, headerBytes, type Message, type Question } from "../wire/message.ts";
import { lowerName } from "../wire/name.ts";
import { extendedErrors, rcodes, typeNumbers } from "../wire/numbers.ts";
import { clientSubnetOf, replySubnet } from "./client-subnet.ts";
import type { ClientView, CookieJar } from "./cookie.ts";
import { clientView, keepalive, padded, viewCookie } from "./edns-options.ts";
import {
  type AnswerListener,
  ignoreAnswer,
  type LookupGuard,
  readAnswer,
  withoutAdditionalAddresses,
} from "./lookup-guard.ts";
import { encodeShuffled } from "./order.ts";
import type { RateAdmission } from "./rate-admission.ts";
import { replyKind } from "./rate-limit.ts";
import {
  type ExtendedError,
  type ReplyFacts,
  refusal,
  replyBytesMax,
  replyTo,
  soleQuestion,
  type Transport,
  withExtendedErrors,
  withTtlMax,
} from "./reply.ts";

export interface ClientFacts {
  readonly ip: Ip;
  readonly transport: Transport;
  /** Set if the query was taken before Docker's resolver for such a name. */
  readonly reserved?: ReservedName;
}

/** Reply of another name server. */
export interface Forwarded {
  readonly message: Message;
  /** Why the answer may be outdated, or extended errors from that server. */
  readonly errors: readonly ExtendedError[];
}

/** Forwards questions to other name servers. */
export interface Forwarder {
  /** Rejects when no server gives an answer. @param asker the client for which this server asks a question of its own */
  forward(
    question: Question,
    bits: Pick<Message, "checkingDisabled"> & { readonly dnssecOk: boolean },
    client?: Ip,
    asker?: Ip,
  ): Promise<Forwarded>;
  /** Recognises a question that this server forwarded and that came back, or one that it sent to detect such a loop. */
  returned(query: Message): "question" | "check" | undefined;
  /** Returns true when a server for the name exists and has replied recently. */
  hasServerFor(name: string): boolean;
  /** Returns true when only the stub of systemd-resolved is asked for the name. */
  asksResolved(name: string): boolean;
  /** Returns true when the name is always forwarded, even if it is in our domains; a promise until that is known. */
  claims(name: string): boolean | Promise<boolean>;
}

/** Caches replies for repeated questions. */
export interface AnswerStore {
  /** Marks the moment before a lookup. */
  mark(): number;
  /** Caches a reply for a name in our domains, before it is truncated and shuffled. */
  offer(reply: Message, resolution: Resolution, mark: number, client: Ip): void;
}

export interface ExchangeOptions {
  readonly resolvers: Resolvers;
  /** Without a client, it returns the one for most clients. */
  readonly forwarderOf: (client?: Ip) => Forwarder | undefined;
  readonly mayForward: (client: Ip) => boolean;
  readonly guard?: LookupGuard | undefined;
  readonly facts: ReplyFacts;
  readonly cookies: CookieJar;
  readonly admission: RateAdmission;
  /** Sent to clients over TCP and TLS that ask for it. */
  readonly idleTimeoutMs: number;
  /** Time since which names in our domains may be out of date; undefined while they are current. */
  readonly staleSinceMs: () => number | undefined;
  readonly staleTtlSeconds: number;
  readonly clock: Clock;
  readonly random: () => number;
  readonly replyTimeoutMs: number;
  readonly shortNameMs: number;
  readonly outsideNameMs: number;
  readonly searchDomainsOf?: ((client: Ip) => Promise<readonly string[]>) | undefined;
  readonly cache: AnswerStore;
  readonly onReply: (rcode: number) => void;
  readonly onFailure: (question: Question, error: unknown) => void;
}

/** A parsed query, and the parts that every reply to it has. */
interface ParsedQuery {
  readonly query: Message;
  readonly client: ClientFacts;
  readonly view: ClientView;
  readonly known: boolean;
  readonly options: readonly EdnsOption[];
  readonly limit: number;
}

/** A reply before encoding. */
interface Reply {
  readonly message: Message;
  /** True when the answers may be returned in any order. */
  readonly anyOrder?: boolean;
}

export class Exchange {
  readonly #options: ExchangeOptions;

  constructor(options: ExchangeOptions) {
    this.#options = options;
  }

  /**
   * Returns the reply, or undefined where none may be sent: not a query, no complete header, or above the rate limit.
   * Never rejects.
   */
  async handle(bytes: Uint8Array, client: ClientFacts): Promise<Uint8Array | undefined> {
    if (bytes.length < headerBytes || ((bytes[2] ?? 0) & 0x80) !== 0) return undefined;
    try {
      return await this.#handle(bytes, client);
    } catch (error) {
      reportDefect("answer a DNS query", error);
      return encodeMessage(replyTo(headerOnly(bytes), this.#options.facts, rcodes.SERVFAIL));
    }
  }

  /** Returns undefined unless the client is a container, of the fabric or of the host's engine. */
  outsideLookup(question: Question, client: Ip): OutsideLookup | undefined {
    const { resolvers, mayForward } = this.#options;
    if (isLoopback(client) || !(resolvers.common.isContainer(client) || mayForward(client))) return undefined;
    let found: Promise<OutsideName> | undefined;
    const find = async () =>
      (await import("./outside-name.ts")).findOutsideName(this.#options, question, client);
    return () => (found ??= find());
  }

  async #handle(bytes: Uint8Array, client: ClientFacts): Promise<Uint8Array | undefined> {
    const { facts, clock } = this.#options;
    const view = clientView(client, clock.wallMs());
    let query: Message;
    try {
      query = decodeMessage(bytes);
    } catch (error) {
      const unread = headerOnly(bytes);
      const rcode =
        unread.opcode === 0 && isFabricError(error, "DNS_MALFORMED") ? rcodes.FORMERR : rcodes.NOTIMP;
      const request = { query: unread, client, view, known: false, options: [], limit: bytes.length };
      return this.#finish(request, { message: replyTo(unread, facts, rcode) });
    }
    const { cookies, idleTimeoutMs } = this.#options;
    const cookie = viewCookie(query, cookies, view);
    const options = [...cookie.options, ...keepalive(query, client.transport, idleTimeoutMs)];
    const limit = replyBytesMax(query, client.transport, facts);
    const request: ParsedQuery = { query, client, view, known: cookie.known, options, limit };
    const question = soleQuestion(query);
    const refused = refusal(query, client.transport);
    if (refused !== undefined || !question)
      return this.#finish(request, this.#bare(request, refused ?? rcodes.FORMERR));
    if (client.transport === "udp" && cookies.required && cookie.shown && !cookie.known) {
      return this.#finish(request, this.#bare(request, rcodes.BADCOOKIE));
    }
    const work = this.#answer(request, question).catch((error: unknown) =>
      this.#failed(request, question, error),
    );
    const reply = await this.#within(work, request);
    try {
      return this.#finish(request, reply);
    } catch (error) {
      // The catalog may hold what DNS cannot encode, such as a name with an empty label.
      return this.#finish(request, this.#failed(request, question, error));
    }
  }

  /** Encodes the reply, unless the client is above the rate limit. */
  #finish(request: ParsedQuery, { message, anyOrder = false }: Reply): Uint8Array | undefined {
    const { query, client, limit, view, known } = request;
    const { admission, random, onReply, facts } = this.#options;
    const verdict = client.transport === "udp" && admission.judge(view, replyKind(message), known);
    if (verdict === "drop" || verdict === "slip") {
      onReply(message.rcode);
      if (verdict === "drop") return undefined;
      return encodeMessage({ ...replyTo(query, facts, message.rcode, request.options), truncated: true });
    }
    const bytes = anyOrder ? encodeShuffled(message, limit, random) : encodeMessage(message, limit);
    onReply(message.rcode);
    if (client.transport !== "tls" || !message.edns) return bytes;
    return padded(
      query,
      bytes,
      message.edns.options.reduce((sum, { data }) => sum + 4 + data.length, 0),
    );
  }

  #bare({ query, options }: ParsedQuery, rcode: number, errors: readonly ExtendedError[] = []): Reply {
    return { message: withExtendedErrors(replyTo(query, this.#options.facts, rcode, options), errors) };
  }

  async #answer(
    request: ParsedQuery,
    question: Question,
    outside = this.outsideLookup(question, request.client.ip),
  ): Promise<Reply> {
    const { query, client, options } = request;
    const { resolvers, facts, cache, forwarderOf } = this.#options;
    const mark = cache.mark();
    const subnet = clientSubnetOf(query.edns);
    if (subnet === "malformed") return this.#bare(request, rcodes.FORMERR);
    const { reserved } = client;
    if (!reserved && (await forwarderOf()?.claims(question.name))) return this.#forward(request, question);
    const resolver = await resolvers.of(client.ip);
    const resolution = reserved
      ? await resolver.resolveNeighbour(question, client.ip, undefined, reserved.ips)
      : await resolver.resolve(question, client.ip, subnet?.subnet, outside);
    if (!resolution) {
      if (reserved) return this.#bare(request, rcodes.NXDOMAIN);
      const reply = await this.#forward(request, question).catch((error: unknown) =>
        this.#failed(request, question, error),
      );
      const isLate =
        reply.message.rcode !== rcodes.NOERROR && (await resolver.isLateName(question, client.ip, outside));
      return isLate ? this.#answer(request, question, outside) : reply;
    }
    const { rcode, answers, authorities, additionals, tailored = false, staleSinceMs } = resolution;
    const found = { ...replyTo(query, facts, rcode), authoritative: true, answers, authorities, additionals };
    const message = this.#stated(
      found,
      subnet ? [...options, replySubnet(subnet, tailored)] : options,
      staleSinceMs,
    );
    if (resolution.chase !== undefined) return this.#chase(request, question, message, resolution.chase);
    if (!resolution.anyOrder) return { message };
    if (!subnet && staleSinceMs === undefined) cache.offer(message, resolution, mark, client.ip);
    return { message, anyOrder: true };
  }

  /** Adds the options for this query and, without a server or over a broken link, the notice of stale data (RFC 8767). */
  #stated(found: Message, options: readonly EdnsOption[], linkSinceMs = Infinity): Message {
    const { staleSinceMs, staleTtlSeconds } = this.#options;
    const message = found.edns ? { ...found, edns: { ...found.edns, options } } : found;
    const since = Math.min(staleSinceMs() ?? Infinity, linkSinceMs);
    if (since === Infinity) return message;
    return withExtendedErrors(withTtlMax(message, staleTtlSeconds), [staleNotice(since, found.rcode)]);
  }

  /** Adds the records of a foreign CNAME target if the client may use forwarding; otherwise the client resolves it. */
  async #chase(
    { query, client }: ParsedQuery,
    question: Question,
    message: Message,
    name: string,
  ): Promise<Reply> {
    const { forwarderOf, mayForward } = this.#options;
    const forwarder = forwarderOf(client.ip);
    if (!forwarder || !query.recursionDesired || !mayForward(client.ip)) return { message };
    const onAnswer = await this.#beginLookup(client, name);
    if (!onAnswer) return { message };
    const foreign = await forwarder
      .forward({ ...question, name }, bitsOf(query), undefined, client.ip)
      .catch(() => undefined);
    if (!foreign) return { message };
    await onAnswer(readAnswer(foreign.message, name));
    const answers = [...message.answers, ...foreign.message.answers];
    return { message: withExtendedErrors({ ...message, answers }, foreign.errors) };
  }

  async #forward(request: ParsedQuery, question: Question): Promise<Reply> {
    const { query, client } = request;
    const { forwarderOf, mayForward } = this.#options;
    const forwarder = forwarderOf(client.ip);
    const returned = forwarder?.returned(query);
    // Only this server asks for such a name, and the name does not exist.
    if (returned === "check") return this.#bare(request, rcodes.NXDOMAIN);
    if (!forwarder || !query.recursionDesired || !mayForward(client.ip)) {
      const text = "no recursion for this client: this server answers for its own domains";
      const isContainer = this.#options.resolvers.common.isContainer(client.ip);
      const denial = isContainer && (await this.#denySearched(request, question, ignoreAnswer));
      return denial || this.#bare(request, rcodes.REFUSED, [{ code: extendedErrors.Prohibited, text }]);
    }
    if (returned) {
      const text = "a forwarding loop: this question was forwarded to this server";
      return this.#bare(request, rcodes.REFUSED, [{ code: extendedErrors.Other, text }]);
    }
    const onAnswer = await this.#beginLookup(client, question.name);
    if (!onAnswer) {
      // At REFUSED, musl would not try the rest of its search list.
      const text = "a network policy does not allow this name";
      return this.#bare(request, rcodes.NXDOMAIN, [{ code: extendedErrors.Blocked, text }]);
    }
    if (!forwarder.hasServerFor(question.name)) {
      const denial = await this.#denySearched(request, question, onAnswer);
      if (denial) return denial;
    }
    try {
      const forwarding = forwarder.forward(question, bitsOf(query), client.ip);
      if (await this.#isMissingShortName(request, question, forwarder, forwarding)) {
        await onAnswer({ outcome: "missing", aliases: [], addresses: [] });
        return this.#bare(request, rcodes.NXDOMAIN);
      }
      const forwarded = await forwarding;
      await onAnswer(readAnswer(forwarded.message, question.name));
      const denial = isFailure(forwarded.message) && (await this.#denySearched(request, question, onAnswer));
      return denial || this.#passOn(request, forwarded);
    } catch (error) {
      // The search opens a view per name. A client that is refused for its load must not cause more of it.
      if (isFabricError(error, "DNS_FORWARD_OVERLOADED")) throw error;
      const denial = await this.#denySearched(request, question, onAnswer);
      if (denial) return denial;
      throw error;
    }
  }

  /**
   * systemd-resolved never sends a name without a dot to a name server. Unless /etc/hosts or LLMNR has the address, it times
   * out or refuses, which a container that looks for a missing neighbour would take for a failure of DNS.
   */
  async #isMissingShortName(
    { client }: ParsedQuery,
    { name, type }: Question,
    forwarder: Forwarder,
    forwarding: Promise<Forwarded>,
  ): Promise<boolean> {
    const { clock, resolvers, shortNameMs } = this.#options;
    const isShort = /^[^.]+$/.test(name) && (type === typeNumbers.A || type === typeNumbers.AAAA);
    if (!isShort || !forwarder.asksResolved(name) || !resolvers.common.isContainer(client.ip)) return false;
    const answered = forwarding.then(({ message }) => !isFailure(message)).catch(() => false);
    return !(await waitAtMost(clock, shortNameMs, answered));
  }

  async #beginLookup({ ip }: ClientFacts, name: string): Promise<AnswerListener | undefined> {
    const { guard } = this.#options;
    return guard ? guard.begin(ip, lowerName(name)) : ignoreAnswer;
  }

  /**
   * Returns NXDOMAIN for one of our names with a search domain appended when no upstream can answer. musl stops its
   * search at any other failure, so it would not find our names while an upstream is unreachable.
   */
  async #denySearched(
    request: ParsedQuery,
    question: Question,
    onAnswer: AnswerListener,
  ): Promise<Reply | undefined> {
    const resolver = await this.#options.resolvers.of(request.client.ip);
    if (!(await resolver.hasSearchDomain(question, request.client.ip))) return undefined;
    await onAnswer({ outcome: "missing", aliases: [], addresses: [] });
    const text = "no upstream answered; the name begins with one of this server";
    return this.#bare(request, rcodes.NXDOMAIN, [{ code: extendedErrors.NoReachableAuthority, text }]);
  }

  #passOn({ query, options, client }: ParsedQuery, { message: whole, errors }: Forwarded): Reply {
    const answer = this.#options.guard?.admitsByName?.(client.ip) ? withoutAdditionalAddresses(whole) : whole;
    const reply = replyTo(query, this.#options.facts, answer.rcode, options);
    const { answers, authorities, additionals } = answer;
    const wantsAd = query.authenticData || query.edns?.dnssecOk === true;
    const message = {
      ...reply,
      authenticData: wantsAd && answer.authenticData,
      answers,
      authorities,
      additionals,
    };
    return { message: withExtendedErrors(message, errors) };
  }

  #failed(request: ParsedQuery, question: Question, error: unknown): Reply {
    if (isDefect(error)) reportDefect("answer a DNS query", error);
    else this.#options.onFailure(question, error);
    // The client may be a resolver on this host that is part of the loop: dnsmasq then uses the reply of its next
    // server.
    const refuses = isFabricError(error, "DNS_FORWARD_LOOP") && isLoopback(request.client.ip);
    return this.#bare(request, refuses ? rcodes.REFUSED : rcodes.SERVFAIL, [
      { code: failureCode(error), text: isFabricError(error) ? error.code : "internal error" },
    ]);
  }

  #within(work: Promise<Reply>, request: ParsedQuery): Promise<Reply> {
    const { clock, replyTimeoutMs } = this.#options;
    return new Promise((resolve, reject) => {
      const late = [{ code: extendedErrors.NetworkError, text: "timed out" }];
      const timer = clock.setTimer(replyTimeoutMs, () => resolve(this.#bare(request, rcodes.SERVFAIL, late)));
      work
        .then((reply) => {
          timer.cancel();
          resolve(reply);
        })
        .catch(reject);
    });
  }
}

/** The notice in replies that were made while disconnected from the servers. Both paths of a query use this text. */
export function staleNotice(sinceMs: number, rcode: number): ExtendedError {
  const code = rcode === rcodes.NXDOMAIN ? extendedErrors.StaleNxdomain : extendedErrors.StaleAnswer;
  return { code, text: `as of ${new Date(sinceMs).toISOString()}` };
}

function failureCode(error: unknown): number {
  if (isFabricError(error, "DNS_QUERY_FAILED")) return extendedErrors.NoReachableAuthority;
  if (isFabricError(error, "DAEMON_NAME_UNAVAILABLE") || isFabricError(error, "API_NO_SERVER"))
    return extendedErrors.NotReady;
  return extendedErrors.Other;
}

function isFailure({ rcode }: Message): boolean {
  return rcode !== rcodes.NOERROR && rcode !== rcodes.NXDOMAIN;
}

function bitsOf(query: Message) {
  return { checkingDisabled: query.checkingDisabled, dnssecOk: query.edns?.dnssecOk === true };
}

/** Parses only the header of a message with invalid records, which is sufficient for an error reply. */
function headerOnly(bytes: Uint8Array): Message {
  const flags = bytes[2] ?? 0;
  return {
    ...emptyMessage,
    id: ((bytes[0] ?? 0) << 8) | (bytes[1] ?? 0),
    opcode: (flags >> 3) & 15,
    recursionDesired: (flags & 1) !== 0,
  };
}
