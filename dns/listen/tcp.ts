/**
 * TCP listener (RFC 7766); with a certificate also for DNS over TLS (RFC 7858). Queries may be pipelined and are
 * answered as soon as each reply is ready. The resources of a client are limited: connections, queries in progress per
 * connection (reading stops at the limit), unread replies, the size of a query, and the time for a complete message, so
 * that single bytes do not keep a connection open.
 */

import { once } from "node:events";
import { createServer, type Server, type Socket } from "node:net";
import { createServer as createTlsServer } from "node:tls";
import { familyOf, type Ip, parseZonedIp } from "../../base/addr/index.ts";
import type { Clock, Timer } from "../../base/clock/index.ts";
import { detach, guardServer } from "../../base/defects/index.ts";
import { socketKeeper } from "../../base/files/index.ts";
import { Shares } from "../../base/queue/index.ts";
import type { Certificate } from "./certificate.ts";
import { type Endpoint, listenFailed } from "./endpoint.ts";
import { FrameReader, frame } from "./frames.ts";

const action = "answer a DNS query";

export interface TcpHandlers {
  readonly handle: (query: Uint8Array, client: Ip) => Promise<Uint8Array | undefined>;
  readonly onDropped: () => void;
  /** Called for a client that is refused a connection, or loses one, because it has its share. */
  readonly onLimited: (client: string) => void;
}

export interface TcpLimits {
  /** Clients share them. */
  readonly connectionsMax: number;
  readonly inflightPerConnectionMax: number;
  /** Time between the end of one message and the end of the next. */
  readonly idleTimeoutMs: number;
  readonly queryBytesMax: number;
  readonly unreadReplyBytesMax: number;
}

/** Time in which a client that has just connected sends its query. */
const firstQueryMs = 50;

export class TcpListener {
  readonly #handlers: TcpHandlers;
  readonly #limits: TcpLimits;
  readonly #clock: Clock;
  readonly #connections = new Set<Connection>();
  readonly #shares: Shares<Socket>;
  readonly #certificate: Certificate | undefined;
  /** Connections in the TLS handshake. */
  readonly #negotiating = new Map<string, Socket>();
  #server: Server | undefined;

  constructor(handlers: TcpHandlers, limits: TcpLimits, clock: Clock, certificate?: Certificate) {
    this.#certificate = certificate;
    this.#handlers = handlers;
    this.#limits = limits;
    this.#clock = clock;
    const { onLimited } = handlers;
    this.#shares = new Shares({
      max: limits.connectionsMax,
      onLimited,
      displace: (socket) => this.#drop(socket),
    });
  }

  get connections(): number {
    return this.#connections.size;
  }

  /** Returns the endpoint it listens on. @throws DNS_LISTEN_FAILED, DNS_TLS_FAILED */
  async start(endpoint: Endpoint): Promise<Endpoint> {
    const server = guardServer(
      action,
      this.#certificate ? this.#tlsServer(this.#certificate) : this.#tcpServer(),
    );
    try {
      const listening = once(server, "listening");
      const ipv6Only = familyOf(endpoint.address) === 6;
      const fd = socketKeeper(endpoint.port)?.tcp(endpoint);
      server.listen(fd === undefined ? { host: endpoint.address, port: endpoint.port, ipv6Only } : { fd });
      await listening;
    } catch (error) {
      this.#certificate?.stop();
      throw listenFailed("TCP", endpoint, error);
    }
    server.on("error", () => this.#handlers.onDropped());
    this.#server = server;
    const bound = server.address();
    return {
      address: endpoint.address,
      port: typeof bound === "object" && bound ? bound.port : endpoint.port,
    };
  }

  /** Stops accepting connections and queries, sends the replies in progress, then closes. */
  async stop(): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    if (!server) return;
    this.#certificate?.stop();
    const closed = once(server, "close");
    server.close();
    if (socketKeeper() && this.#connections.size > 0) await this.#clock.sleep(firstQueryMs);
    for (const connection of this.#connections) connection.finish();
    for (const socket of this.#negotiating.values()) socket.destroy();
    await closed;
  }

  #tcpServer(): Server {
    return createServer({ allowHalfOpen: true }, (socket) => {
      const client = this.#admit(socket);
      if (client !== undefined) this.#serve(socket, client);
    });
  }

  #tlsServer(certificate: Certificate): Server {
    const options = {
      allowHalfOpen: true,
      ALPNProtocols: ["dot"],
      handshakeTimeout: this.#limits.idleTimeoutMs,
    };
    const server = createTlsServer({
      ...certificate.start((pair) => server.setSecureContext(pair)),
      ...options,
    });
    server.on("connection", (socket: Socket) => {
      if (this.#admit(socket) === undefined) return;
      const peer = peerOf(socket);
      this.#negotiating.set(peer, socket);
      socket.once("close", () => this.#negotiating.delete(peer));
    });
    server.on("secureConnection", (socket) => {
      this.#negotiating.delete(peerOf(socket));
      if (socket.remoteAddress === undefined) socket.destroy();
      else this.#serve(socket, parseZonedIp(socket.remoteAddress).ip);
    });
    server.on("tlsClientError", (_error, socket) => socket.destroy());
    return server;
  }

  /** Returns the client's address; closes the connection and returns undefined if the client has too many. */
  #admit(socket: Socket): Ip | undefined {
    if (socket.remoteAddress === undefined) {
      socket.destroy();
      return undefined;
    }
    const client = parseZonedIp(socket.remoteAddress).ip;
    if (!this.#shares.enter(client, socket)) {
      this.#drop(socket);
      return undefined;
    }
    socket.once("close", () => this.#shares.leave(client, socket));
    return client;
  }

  #drop(socket: Socket): void {
    this.#handlers.onDropped();
    socket.destroy();
  }

  #serve(socket: Socket, client: Ip): void {
    const connection = new Connection(socket, this.#limits, this.#clock, {
      handle: (query) => this.#handlers.handle(query, client),
      onDropped: this.#handlers.onDropped,
    });
    this.#connections.add(connection);
    socket.once("close", () => this.#connections.delete(connection));
  }
}

function peerOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}

interface ConnectionHandlers {
  readonly handle: (query: Uint8Array) => Promise<Uint8Array | undefined>;
  readonly onDropped: () => void;
}

class Connection {
  readonly #socket: Socket;
  readonly #limits: TcpLimits;
  readonly #clock: Clock;
  readonly #handlers: ConnectionHandlers;
  readonly #frames: FrameReader;
  #waiting: Buffer[] = [];
  #inflight = 0;
  #finishing = false;
  #deadline: Timer;

  constructor(socket: Socket, limits: TcpLimits, clock: Clock, handlers: ConnectionHandlers) {
    this.#socket = socket;
    this.#limits = limits;
    this.#clock = clock;
    this.#handlers = handlers;
    this.#frames = new FrameReader(limits.queryBytesMax);
    this.#deadline = this.#startDeadline();
    socket.setNoDelay(true);
    socket.on("error", () => socket.destroy());
    socket.on("close", () => this.#deadline.cancel());
    socket.on("data", (chunk: Buffer) => this.#read(chunk));
    socket.on("end", () => this.#finish());
  }

  /** Stops reading, answers the queries that were read, then closes. */
  finish(): void {
    this.#socket.pause();
    this.#finish();
  }

  #finish(): void {
    this.#finishing = true;
    this.#deadline.cancel();
    this.#deadline = this.#startDeadline();
    this.#pump();
  }

  #read(chunk: Buffer): void {
    const queries = this.#frames.push(chunk);
    if (!queries) {
      this.#drop();
      return;
    }
    if (queries.length > 0) {
      this.#deadline.cancel();
      this.#deadline = this.#startDeadline();
    }
    this.#waiting.push(...queries);
    this.#pump();
  }

  /** At most one chunk of the stream is buffered, since reading stops while queries are waiting. */
  #pump(): void {
    while (this.#inflight < this.#limits.inflightPerConnectionMax) {
      const query = this.#waiting.shift();
      if (!query) break;
      this.#inflight++;
      detach(action, this.#answer(query), () => this.#drop());
    }
    if (this.#finishing && this.#inflight === 0) this.#socket.end();
    else if (this.#waiting.length > 0) this.#socket.pause();
    else if (!this.#finishing) this.#socket.resume();
  }

  async #answer(query: Buffer): Promise<void> {
    const reply = await this.#handlers.handle(query);
    this.#inflight--;
    if (this.#socket.destroyed) return;
    if (reply) this.#socket.write(frame(reply));
    if (this.#socket.writableLength > this.#limits.unreadReplyBytesMax) this.#drop();
    else this.#pump();
  }

  #startDeadline(): Timer {
    return this.#clock.setTimer(this.#limits.idleTimeoutMs, () => this.#socket.destroy());
  }

  #drop(): void {
    this.#handlers.onDropped();
    this.#socket.destroy();
  }
}
