/**
 * The HTTP/2 connection to one member. A lost one is opened again at the next use. After a failed attempt, the member counts
 * as unreachable until a later attempt in the background succeeds, so that calls go to other members at once.
 *
 * An attempt has no time limit, because it may only be slow. But the kernel repeats a lost SYN after up to a minute, so a
 * second attempt starts again and again beside the first one. The one that connects is kept.
 *
 * A connection whose stream ids run low gets a successor in the same way, while it goes on carrying calls.
 */
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect as connectHttp2,
  type OutgoingHttpHeaders,
} from "node:http2";
import { connect as connectTcp, isIP, type Socket, type TcpNetConnectOpts } from "node:net";
import { connect as connectTls, type SecureContext } from "node:tls";
import { Backoff } from "../../base/clock/index.ts";
import { guardEvents } from "../../base/defects/index.ts";
import { messageOf } from "../../base/errors/index.ts";
import { CallSessions, outliveStreams } from "../../base/grpc/index.ts";
import { unreachable } from "./call-failure.ts";
import type { EtcdLimits } from "./limits.ts";

const retryMs = { min: 100, max: 2000 } as const;
/** Never applies, because the number of calls and the size of replies are limited already. */
const sessionMemoryMiB = 16 * 1024;

export class Channel {
  readonly #address: string;
  readonly #target: TcpNetConnectOpts & { readonly host: string };
  readonly #tls: (() => SecureContext) | undefined;
  readonly #limits: EtcdLimits;
  readonly #secondAttemptMs: number;
  readonly #backoff = new Backoff(retryMs.min, retryMs.max);
  readonly #waiting = new Set<(failure?: string) => void>();
  readonly #sessions = new CallSessions(() => this.#isClosed || this.#attemptIfDue());
  /** The first attempt, and the latest beside it. */
  #attempts: Socket[] = [];
  #attemptedAtMs = 0;
  /** Why the last attempt failed, until one succeeds. */
  #failure: string | undefined;
  #retry: NodeJS.Timeout | undefined;
  #calls = 0;
  #isClosed = false;

  /** `address` is `HOST:PORT`, with IPv6 in brackets. */
  constructor(address: string, tls: (() => SecureContext) | undefined, limits: EtcdLimits) {
    const host = address.replace(/^\[|\]?:\d+$/g, "");
    this.#address = address;
    const port = Number(address.slice(address.lastIndexOf(":") + 1));
    // Node gives up each address of a name but the last after this time, by default 250 ms.
    this.#target = { host, port, autoSelectFamilyAttemptTimeout: limits.connectTimeoutMs };
    this.#tls = tls;
    this.#limits = limits;
    // Each attempt looks up a name again, which can occupy a thread for long.
    this.#secondAttemptMs = isIP(host) === 0 ? limits.slowTimeoutMs : limits.reconnectMs;
  }

  /** Undefined while there is no connection that takes new calls. */
  get session(): ClientHttp2Session | undefined {
    return this.#isClosed ? undefined : this.#sessions.current;
  }

  /** Starts a call. Returns undefined while there is no connection. */
  request(headers: OutgoingHttpHeaders): ClientHttp2Stream | undefined {
    return this.#isClosed ? undefined : this.#sessions.request(headers);
  }

  /** Rejects as soon as the member is known to be unreachable. @throws STORE_UNAVAILABLE */
  async connected(timeoutMs: number): Promise<void> {
    if (this.session) return;
    this.#attemptIfDue();
    const failure = this.#failure ?? (await this.#outcome(timeoutMs));
    if (failure !== undefined) throw unreachable(this.#address, failure);
  }

  /** Counts a call that begins (1) or ends (-1). Only a connection with calls keeps the process alive. */
  count(change: 1 | -1): void {
    this.#calls += change;
    if (this.#calls === 0) this.#idle();
    else if (change === 1 && this.#calls === 1) this.#sessions.current?.ref();
  }

  /** Calls in progress may finish. */
  close(): void {
    this.#settle("the client is closed");
    this.#isClosed = true;
    if (this.#calls === 0) this.#idle();
  }

  #idle(): void {
    // A graceful end would wait for the member, which may be frozen.
    if (this.#isClosed) this.#sessions.destroy();
    else this.#sessions.current?.unref();
  }

  #attemptIfDue(): void {
    const isOverdue =
      this.#attempts.length > 0 && performance.now() - this.#attemptedAtMs >= this.#secondAttemptMs;
    if (isOverdue || (this.#attempts.length === 0 && this.#failure === undefined)) this.#attempt();
  }

  #outcome(timeoutMs: number): Promise<string | undefined> {
    return new Promise((resolve) => {
      const done = (failure?: string) => {
        clearTimeout(timer);
        this.#waiting.delete(done);
        resolve(failure);
      };
      const timer = setTimeout(done, timeoutMs, "");
      this.#waiting.add(done);
    });
  }

  #attempt(): void {
    for (const second of this.#attempts.splice(1)) second.destroy();
    this.#attemptedAtMs = performance.now();
    const socket = this.#open();
    this.#attempts.push(socket);
    const fail = (error: unknown) => {
      if (!this.#attempts.includes(socket)) return;
      // Node reports the failures of a name's addresses together, without a message.
      this.#settle(messageOf(error instanceof AggregateError ? error.errors.at(-1) : error));
      this.#retry = setTimeout(() => this.#attempt(), this.#backoff.nextMs()).unref();
    };
    guardEvents("connect to etcd", socket).unref();
    socket.on("error", fail).once("close", () => fail("the member closed the connection"));
    socket.once(this.#tls ? "secureConnect" : "connect", () => {
      const session = connectHttp2(`${this.#tls ? "https" : "http"}://etcd`, {
        createConnection: () => socket,
        maxSessionMemory: sessionMemoryMiB,
        // The windows keep their 64 KiB. On a slow path, more would hold up the read that tells it from a broken one.
        settings: { enablePush: false },
      });
      guardEvents("connect to etcd", outliveStreams(session)).on("error", fail);
      // TLS 1.3 refuses the client's certificate only after the handshake, so the settings are the first proof.
      session.once("remoteSettings", () => this.#attempts.includes(socket) && this.#use(session, socket));
    });
  }

  #open(): Socket {
    const { host } = this.#target;
    if (!this.#tls) return connectTcp(this.#target).setNoDelay();
    const named = isIP(host) === 0 && { servername: host };
    return connectTls({
      ...this.#target,
      ...named,
      secureContext: this.#tls(),
      ALPNProtocols: ["h2"],
    }).setNoDelay();
  }

  #use(session: ClientHttp2Session, socket: Socket): void {
    this.#attempts = this.#attempts.filter((other) => other !== socket);
    this.#sessions.add(session, () => this.#limits.pingWaitMs);
    if (this.#calls > 0) session.ref();
    this.#backoff.reset();
    this.#settle(undefined);
  }

  /** Ends all attempts, and tells the callers that wait. */
  #settle(failure: string | undefined): void {
    clearTimeout(this.#retry);
    for (const socket of this.#attempts.splice(0)) socket.destroy();
    this.#failure = failure;
    for (const done of this.#waiting) done(failure);
  }
}
