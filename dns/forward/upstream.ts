/**
 * One upstream name server and its state: its smoothed response time (RFC 6298), whether it is suspended, its cookie
 * (RFC 7873), and whether it supports EDNS.
 *
 * - Over UDP, ids, source ports and (if configured) the case of letters are random, and a wrong cookie is rejected, so
 *   that a forged reply has to guess them (RFC 5452, draft-vixie-dnsext-dns0x20).
 * - A truncated reply is requested again over a persistent connection. So is a reply with the name in another case,
 *   since that connection cannot be forged. This distinguishes a forged reply from a server that changes the case,
 *   which then gets questions without mixed case.
 * - A server that does not reply is suspended, twice as long each time. Then a probe checks whether it is back, so that
 *   no client has to wait for it. A server that forwards questions back to us is not suspended: it waits for us. Nor is
 *   one that has answered a later question, because one client's broken domain would suspend it for all clients.
 *   For the same reason, errors suspend a server only if they concern several domains: the next server may be a public one,
 *   which denies the names of the site.
 */

import type { Timer } from "../../base/clock/index.ts";
import { backoffMs } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { exchangeUdp, type NameServer } from "../client/exchange.ts";
import { StreamClient } from "../client/stream.ts";
import { type EdnsOption, emptyMessage, type Message, type Question } from "../wire/message.ts";
import { classIn, cookieOption, rcodes, typeNumbers } from "../wire/numbers.ts";
import { FailureEvidence, failureLimits } from "./failure-evidence.ts";
import { LoopCheck, type LoopCheckOptions } from "./loop-check.ts";

export interface UpstreamOptions extends LoopCheckOptions {
  readonly mixCase: boolean;
  /** Time limit of one attempt at a server that is not known to be slow. */
  readonly timeoutMs: number;
  readonly pauseMinMs: number;
  readonly pauseMaxMs: number;
  readonly streamIdleMs: number;
  /** A server that is silent for this time may be waiting for us. */
  readonly hedgeMinMs: number;
  /** PEM of the CAs for DNS over TLS. */
  readonly ca?: string;
}

export interface QueryBits {
  readonly checkingDisabled: boolean;
  readonly dnssecOk: boolean;
}

const upstreamUdpBytes = 1232;
/** Weight of the latest measurement. */
const newest = 0.25;
/** The assumed response time of an unused server halves in this time, so that the server is tried again. */
const halfLifeMs = 60_000;
/** A probe over UDP waits this many times longer than a question, and so may questions once a reply took that long. */
const slownessMax = 3;
const plainBits: QueryBits = { checkingDisabled: false, dnssecOk: false };
const probe: Question = { name: "", type: typeNumbers.NS, class: classIn };

export class Upstream {
  readonly server: NameServer;
  readonly evidence = new FailureEvidence();
  readonly #options: UpstreamOptions;
  readonly #marks: readonly EdnsOption[];
  readonly #stream: StreamClient;
  readonly #clientCookie: Uint8Array;
  readonly #loop: LoopCheck;
  #serverCookie: Uint8Array = new Uint8Array(0);
  #plain = false;
  #changesCase = false;
  #roundTripMs: number | undefined;
  #measuredAtMs = 0;
  #failures = 0;
  #isPaused = false;
  #probing: Timer | undefined;
  #usedAtMs: number;
  /** When the latest question that got an answer was sent. */
  #answeredFromMs = Number.NEGATIVE_INFINITY;

  /** @param marks options that each question contains */
  constructor(server: NameServer, marks: readonly EdnsOption[], options: UpstreamOptions) {
    this.server = server;
    this.#options = options;
    this.#usedAtMs = options.clock.monotonicMs();
    this.#loop = new LoopCheck(server, options, (question) => this.#exchange(question, plainBits));
    this.#marks = [this.#loop.mark, ...marks];
    const { clock, timeoutMs, streamIdleMs: idleMs, randomId, ca } = options;
    this.#stream = new StreamClient(server, {
      clock,
      timeoutMs,
      idleMs,
      randomId,
      ...(ca !== undefined && { ca }),
    });
    this.#clientCookie = Uint8Array.from({ length: 8 }, () => randomId() & 0xff);
  }

  /** True while the server is suspended: it did not reply recently, nor to a probe since. */
  get isSuspended(): boolean {
    return this.#isPaused;
  }

  /** True when the server is known to forward questions back to us. */
  get loops(): boolean {
    return this.#loop.found;
  }

  /** Checks whether it still does. */
  checkForLoop(): void {
    this.#loop.check();
  }

  /** Probes a server that has had no question for a while, so that its failure is known before it is needed. */
  checkStandby(): void {
    const { clock, timeoutMs } = this.#options;
    if (this.loops || clock.monotonicMs() - this.#usedAtMs < failureLimits.standbyProbeMs) return;
    this.#probing ??= clock.setTimer(0, () =>
      detach("probe an upstream name server", this.#probe(timeoutMs)),
    );
  }

  /** 0 before the first measurement. */
  get roundTripMs(): number {
    const sinceMs = this.#options.clock.monotonicMs() - this.#measuredAtMs;
    return (this.#roundTripMs ?? 0) * 0.5 ** (sinceMs / halfLifeMs);
  }

  /**
   * Returns any reply of the server, including errors.
   * @param evenIfItLoops false: fails as soon as the server is known to forward questions back to us
   * @throws DNS_QUERY_FAILED, DNS_FORWARD_LOOP
   */
  async ask(question: Question, bits: QueryBits, evenIfItLoops: boolean): Promise<Message> {
    const { clock, hedgeMinMs } = this.#options;
    const startMs = clock.monotonicMs();
    this.#loop.begin();
    const doubt = clock.setTimer(hedgeMinMs, () => this.#loop.check());
    try {
      const work = this.#exchange(question, bits);
      const reply = await (evenIfItLoops ? work : this.#loop.guard(work, question));
      this.#note(question, reply);
      if (isAnswer(reply)) this.#failures = 0;
      else if (!this.loops) this.#judgeErrors();
      return reply;
    } catch (error) {
      this.#note(question, undefined);
      this.#loop.check(true);
      if (!this.loops && this.#answeredFromMs <= startMs) this.#pause(this.#failures + 1);
      throw error;
    } finally {
      doubt.cancel();
    }
  }

  close(): void {
    this.#probing?.cancel();
    this.#probing = undefined;
    this.#stream.close();
    this.#loop.close();
  }

  get #timeoutMs(): number {
    const { timeoutMs } = this.#options;
    return Math.min(slownessMax * timeoutMs, Math.max(timeoutMs, 2 * (this.#roundTripMs ?? 0)));
  }

  async #exchange(question: Question, bits: QueryBits, timeoutMs = this.#timeoutMs): Promise<Message> {
    const { clock } = this.#options;
    const startMs = clock.monotonicMs();
    this.#usedAtMs = startMs;
    const reply = await (this.server.tlsName === undefined && !this.server.isTcpOnly
      ? this.#askUdp(question, bits, timeoutMs)
      : this.#stream.ask(this.#query(question, bits, [])));
    this.#measured(clock.monotonicMs() - startMs);
    if (isAnswer(reply)) this.#answeredFromMs = Math.max(this.#answeredFromMs, startMs);
    return reply;
  }

  async #askUdp(question: Question, bits: QueryBits, timeoutMs: number, again = false): Promise<Message> {
    const { clock } = this.#options;
    const cookie = { code: cookieOption, data: Buffer.concat([this.#clientCookie, this.#serverCookie]) };
    const query = this.#query(question, bits, [cookie]);
    let inDoubt = false;
    const reply = await new Promise<Message>((resolve, reject) => {
      const options = {
        timeoutMs,
        clock,
        accept: (each: Message) => {
          if (!this.#isOurCookie(each)) return false;
          if (!this.#mixesCase || sameCase(query, each)) return true;
          if (!inDoubt) this.#askInDoubt(question, bits).then(resolve).catch(reject);
          inDoubt = true;
          return false;
        },
      };
      exchangeUdp(this.server, query, options).then(resolve).catch(reject);
    });
    if (reply.truncated) return this.#stream.ask(this.#query(question, bits, []));
    if (reply.rcode === rcodes.BADCOOKIE) {
      return again
        ? this.#stream.ask(this.#query(question, bits, []))
        : this.#askUdp(question, bits, timeoutMs, true);
    }
    // RFC 6891 section 7: the server does not support EDNS.
    if (!this.#plain && !reply.edns && (reply.rcode === rcodes.FORMERR || reply.rcode === rcodes.NOTIMP)) {
      this.#plain = true;
      return this.#askUdp(question, bits, timeoutMs, true);
    }
    return reply;
  }

  get #mixesCase(): boolean {
    return this.#options.mixCase && !this.#changesCase;
  }

  /**
   * Repeats the question after a reply that was correct except for its case. Accepts that reply if the server has no
   * TCP.
   */
  async #askInDoubt(question: Question, bits: QueryBits): Promise<Message> {
    const { clock, timeoutMs } = this.#options;
    const query = this.#query(question, bits, []);
    try {
      const reply = await this.#stream.ask(query);
      if (!sameCase(query, reply)) this.#changesCase = true;
      return reply;
    } catch {
      return exchangeUdp(this.server, { ...query, questions: [question] }, { clock, timeoutMs });
    }
  }

  #query(question: Question, bits: QueryBits, options: readonly EdnsOption[]): Message {
    const { randomId } = this.#options;
    const name = this.#mixesCase ? mixedCase(question.name, randomId) : question.name;
    const edns = {
      udpBytes: upstreamUdpBytes,
      version: 0,
      dnssecOk: bits.dnssecOk,
      options: [...this.#marks, ...options],
    };
    return {
      ...emptyMessage,
      id: randomId(),
      recursionDesired: true,
      checkingDisabled: bits.checkingDisabled,
      questions: [{ ...question, name }],
      ...(!this.#plain && { edns }),
    };
  }

  /** Stores the server cookie. Returns false if the client cookie is not ours. */
  #isOurCookie({ edns }: Message): boolean {
    const data = edns?.options.find(({ code }) => code === cookieOption)?.data;
    if (!data || data.length < 16) return true;
    if (Buffer.compare(data.subarray(0, 8), this.#clientCookie) !== 0) return false;
    this.#serverCookie = data.slice(8, 40);
    return true;
  }

  #measured(ms: number): void {
    this.#roundTripMs = this.#roundTripMs === undefined ? ms : this.roundTripMs * (1 - newest) + ms * newest;
    this.#measuredAtMs = this.#options.clock.monotonicMs();
  }

  #note({ name }: Question, reply: Message | undefined): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (!reply) this.evidence.stayedSilent(name, nowMs);
    else if (isAnswer(reply)) this.evidence.answered(name);
    else this.evidence.returnedError(name, nowMs);
  }

  /** The server of a stub zone gets the names of only one domain, so the probe for the root must show whether it refuses all. */
  #judgeErrors(): void {
    if (this.evidence.hasGeneralErrors) this.#pause(1);
    else if (this.evidence.hasSeveralErrors) this.#probeIn(this.#options.pauseMinMs);
  }

  #pause(failures: number): void {
    const { pauseMinMs, pauseMaxMs } = this.#options;
    this.#isPaused = true;
    this.#plain = false;
    this.#changesCase = false;
    this.#failures = failures;
    this.#probeIn(backoffMs(pauseMinMs, pauseMaxMs, failures - 1));
  }

  /** A probe that is due stays due, or steady questions would postpone it for ever. */
  #probeIn(ms: number): void {
    const { clock } = this.#options;
    this.#probing ??= clock.setTimer(ms, () => detach("probe an upstream name server", this.#probe()));
  }

  /** Any reply proves that the server is available. */
  async #probe(timeoutMs = slownessMax * this.#options.timeoutMs): Promise<void> {
    const reply = await this.#exchange(probe, plainBits, timeoutMs).catch(() => undefined);
    // The server was closed meanwhile.
    if (!this.#probing) return;
    this.#probing = undefined;
    this.#note(probe, reply);
    if (!reply) return this.#pause(this.#failures + 1);
    this.#isPaused = false;
    this.#failures = 0;
  }
}

/** Returns true for a reply that contains data about the name or denies its existence. */
export function isAnswer({ rcode }: Message): boolean {
  return rcode === rcodes.NOERROR || rcode === rcodes.NXDOMAIN;
}

function sameCase(query: Message, reply: Message): boolean {
  return reply.questions.length === 0 || query.questions[0]?.name === reply.questions[0]?.name;
}

function mixedCase(name: string, random: () => number): string {
  return name.replace(/[a-z]/gi, (letter) => (random() & 1 ? letter.toUpperCase() : letter.toLowerCase()));
}
