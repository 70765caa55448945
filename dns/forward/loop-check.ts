/**
 * Detects forwarding loops. A resolver on this host may forward to us while we forward to it: both then wait for each
 * other. Since the resolver never sends the same question twice at a time, no repeated question reveals the loop, and
 * each name takes until both time out.
 *
 * Each question therefore carries a token in an EDNS option, which dnsmasq and CoreDNS pass on. systemd-resolved and
 * unbound create new questions, so a resolver that may be part of a loop is also asked for a name that only this process
 * knows: before its first use, when it is silent, and periodically once a loop was found.
 */

import { isIP } from "node:net";
import { networkInterfaces } from "node:os";
import { isLoopback, parseIp } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type { NameServer } from "../client/exchange.ts";
import type { EdnsOption, Message, Question } from "../wire/message.ts";
import { lowerName } from "../wire/name.ts";
import { classIn, typeNumbers } from "../wire/numbers.ts";

/** In the range for local use (RFC 6891 section 9). */
const markOption = 65_072;
/** Visible to operators in the logs of their resolver. */
const checkLabel = "heddle-loop-check";

/** Recognises our own questions. Shared by all DNS servers of a process, since a question of one may return to another. */
export class LoopWatch {
  readonly #sent = new Map<string, () => void>();

  /** Calls back when a question with this token arrives. Returns a function that unsubscribes. */
  expect(token: string, onReturn: () => void): () => void {
    this.#sent.set(token, onReturn);
    return () => this.#sent.delete(token);
  }

  /** Returns whether the question is a forwarded one that came back, or a test for loops; undefined for any other. */
  returned({ edns, questions }: Message): "question" | "check" | undefined {
    const mark = edns?.options.find(({ code }) => code === markOption);
    if (mark && this.#notify(Buffer.from(mark.data).toString("hex"))) return "question";
    const [label, token = ""] = lowerName(questions[0]?.name ?? "").split(".");
    return label === checkLabel && this.#notify(token) ? "check" : undefined;
  }

  #notify(token: string): boolean {
    const onReturn = this.#sent.get(token);
    onReturn?.();
    return onReturn !== undefined;
  }
}

function markOf(token: string): EdnsOption {
  return { code: markOption, data: Buffer.from(token, "hex") };
}

/** The token is the top-level domain, so that no cached NXDOMAIN answers the question. */
function checkName(token: string): string {
  return `${checkLabel}.${token}`;
}

/** Returns true for a server on this host. Other servers are refused when they ask us, unless they are containers. */
export function isOnHost({ address }: NameServer): boolean {
  const [ip = ""] = address.split("%");
  if (isIP(ip) === 0) return false;
  if (isLoopback(parseIp(ip))) return true;
  return Object.values(networkInterfaces()).some((addresses) =>
    addresses?.some((each) => each.address === ip),
  );
}

export interface LoopCheckOptions {
  readonly clock: Clock;
  /** 0 to 65535, unpredictable. */
  readonly randomId: () => number;
  readonly watch: LoopWatch;
  /** Returns true when the server may forward our questions back to us; other servers are never tested. */
  readonly mayAskUs: (server: NameServer) => boolean;
  /** Minimum interval between two tests of a server. */
  readonly loopCheckMs: number;
}

/**
 * A server with a loop, or without a reply, is tested more often by this factor, since the name goes no further then.
 */
const urgentFactor = 10;

/** Tests one name server for a loop. */
export class LoopCheck {
  /** Marks questions to this server, so that they are recognised if they come back with their options. */
  readonly mark: EdnsOption;
  readonly #server: NameServer;
  readonly #options: LoopCheckOptions;
  readonly #ask: (question: Question) => Promise<unknown>;
  /** Called when no reply will come, because the server waits for us. */
  readonly #waiting = new Set<() => void>();
  readonly #unwatch: () => void;
  #found = false;
  #checkedAtMs = Number.NEGATIVE_INFINITY;

  constructor(server: NameServer, options: LoopCheckOptions, ask: (question: Question) => Promise<unknown>) {
    this.#server = server;
    this.#options = options;
    this.#ask = ask;
    const token = newToken(options.randomId);
    this.mark = markOf(token);
    this.#unwatch = options.watch.expect(token, () => {
      this.#found = true;
    });
  }

  get found(): boolean {
    return this.#found;
  }

  /** Must be called for each question. */
  begin(): void {
    if (this.#found || this.#checkedAtMs < 0) this.check();
  }

  /**
   * Tests the server. A reply to a name that did not come back clears it; silence proves nothing.
   * @param isUrgent the server did not reply in time
   */
  check(isUrgent = this.#found): void {
    const { clock, watch, mayAskUs, loopCheckMs, randomId } = this.#options;
    const nowMs = clock.monotonicMs();
    if (nowMs < this.#checkedAtMs + (isUrgent ? loopCheckMs / urgentFactor : loopCheckMs)) return;
    this.#checkedAtMs = nowMs;
    if (!mayAskUs(this.#server)) return;
    let cameBack = false;
    // A top-level domain must not consist of digits only.
    const token = `x${newToken(randomId)}`;
    const unwatch = watch.expect(token, () => {
      cameBack = true;
      this.#found = true;
      for (const giveUp of [...this.#waiting]) giveUp();
    });
    this.#ask({ name: checkName(token), type: typeNumbers.A, class: classIn })
      .then(() => {
        if (!cameBack) this.#found = false;
      })
      .catch(() => undefined)
      .finally(unwatch);
  }

  /** Returns the result of the work, or fails with DNS_FORWARD_LOOP as soon as the server is known to wait for us. */
  guard<T>(work: Promise<T>, question: Question): Promise<T> {
    return new Promise((resolve, reject) => {
      const giveUp = () => reject(loopFound(question, [this.#server]));
      work
        .then(resolve)
        .catch(reject)
        .finally(() => this.#waiting.delete(giveUp));
      if (this.#found) giveUp();
      else this.#waiting.add(giveUp);
    });
  }

  close(): void {
    this.#unwatch();
  }
}

export function loopFound({ name }: Question, servers: readonly NameServer[]): FabricError {
  const named = servers.map(({ address, port }) => `${address} port ${port}`).join(", ");
  return new FabricError(
    "DNS_FORWARD_LOOP",
    `forward ${name || "."}: ${named || "a resolver"} forwards queries back to this server; set other resolvers with --upstream`,
    { details: { servers: servers.map(({ address }) => address) } },
  );
}

/** 16 hex digits. */
function newToken(randomId: () => number): string {
  return Array.from({ length: 4 }, () => randomId().toString(16).padStart(4, "0")).join("");
}
