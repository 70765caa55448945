/**
 * A persistent connection to one name server over TCP or TLS. Questions are sent immediately and answered in any order
 * (RFC 7766). If the server closes an idle connection, the questions lost with it are sent once more over a new one.
 * The same holds for a connection that has worked and falls silent, as after a change of the host's address.
 * TLS verifies the server's name and never falls back to plain text.
 */

import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import type { Clock, Timer } from "../../base/clock/index.ts";
import { guardEvents } from "../../base/defects/index.ts";
import type { FabricError } from "../../base/errors/index.ts";
import { tlsTrust } from "../../base/files/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import { FrameReader, frame } from "../listen/frames.ts";
import { encodeMessage } from "../wire/encode.ts";
import { type Message, messageBytesMax } from "../wire/message.ts";
import { type NameServer, queryFailed, readReply } from "./exchange.ts";

export interface StreamClientOptions {
  readonly timeoutMs: number;
  /** The connection closes after this time without a question. */
  readonly idleMs: number;
  readonly clock: Clock;
  /** 0 to 65535, unpredictable. */
  readonly randomId: () => number;
  /** PEM of CAs that replace those trusted by the host. */
  readonly ca?: string;
}

interface Pending {
  readonly query: Message;
  readonly resolve: (reply: Message) => void;
  readonly reject: (error: FabricError) => void;
  readonly timer: Timer;
  /** True when the question may be repeated on another connection. */
  again: boolean;
}

export class StreamClient {
  readonly #server: NameServer;
  readonly #options: StreamClientOptions;
  readonly #pending = new Map<number, Pending>();
  #socket: Socket | undefined;
  #idle: Timer | undefined;
  /** Number of chunks that the current connection has received. */
  #received = 0;

  constructor(server: NameServer, options: StreamClientOptions) {
    this.#server = server;
    this.#options = options;
  }

  /** @throws DNS_QUERY_FAILED */
  ask(original: Message): Promise<Message> {
    const { clock, timeoutMs } = this.#options;
    const id = this.#freeId(original.id);
    const query = { ...original, id };
    return new Promise((resolve, reject) => {
      const socket = this.#socket;
      const received = this.#received;
      const timer = clock.setTimer(timeoutMs, () => {
        const why = `no response within ${formatDuration(timeoutMs)}`;
        this.#pending.delete(id);
        reject(queryFailed(this.#server, query, why));
        // A connection that has never answered may still be in its handshake, on a slow link.
        const hasFallenSilent = received > 0 && socket === this.#socket && received === this.#received;
        if (hasFallenSilent) this.#fail(why, undefined, true);
        this.#closeWhenIdle();
      });
      const reused = this.#socket !== undefined;
      this.#pending.set(id, { query, resolve, reject, timer, again: reused });
      this.#send(query);
    });
  }

  /** Rejects the questions in progress. */
  close(): void {
    this.#fail("the connection is closed", undefined, false);
  }

  #send(query: Message): void {
    this.#idle?.cancel();
    this.#socket ??= this.#connect();
    this.#socket.write(frame(encodeMessage(query)));
  }

  #connect(): Socket {
    const { address: host, port, tlsName: servername } = this.#server;
    const { ca } = this.#options;
    const socket =
      servername === undefined
        ? connect({ host, port })
        : connectTls({ host, port, servername, ALPNProtocols: ["dot"], ...tlsTrust(ca) });
    guardEvents("read a DNS reply", socket);
    const frames = new FrameReader(messageBytesMax);
    socket.setNoDelay(true);
    socket.unref();
    const gone = (why: string, cause?: unknown) => {
      if (this.#socket === socket) this.#fail(why, cause, true);
    };
    socket.on("error", (error) => gone(error.message, error));
    socket.on("close", () => gone("the server closed the connection"));
    socket.on("data", (chunk: Buffer) => {
      this.#received++;
      const messages = frames.push(chunk);
      if (!messages) gone("it sent an empty message");
      for (const message of messages ?? []) this.#take(message);
    });
    return socket;
  }

  #take(bytes: Buffer): void {
    const pending = bytes.length >= 2 ? this.#pending.get(bytes.readUInt16BE(0)) : undefined;
    const reply = pending && readReply(bytes, pending.query);
    if (!pending || !reply) return;
    this.#pending.delete(pending.query.id);
    pending.timer.cancel();
    for (const each of this.#pending.values()) each.again = false;
    pending.resolve(reply);
    this.#closeWhenIdle();
  }

  #fail(why: string, cause: unknown, mayRetry: boolean): void {
    const socket = this.#socket;
    this.#socket = undefined;
    this.#received = 0;
    this.#idle?.cancel();
    socket?.destroy();
    for (const [id, pending] of [...this.#pending]) {
      if (mayRetry && pending.again) {
        pending.again = false;
        this.#send(pending.query);
        continue;
      }
      this.#pending.delete(id);
      pending.timer.cancel();
      pending.reject(queryFailed(this.#server, pending.query, why, cause));
    }
  }

  #closeWhenIdle(): void {
    if (this.#pending.size > 0 || !this.#socket) return;
    this.#idle?.cancel();
    this.#idle = this.#options.clock.setTimer(this.#options.idleMs, () => this.close());
  }

  #freeId(preferred: number): number {
    let id = preferred;
    while (this.#pending.has(id)) id = this.#options.randomId();
    return id;
  }
}
