/**
 * The HTTP listener: node:http on TCP, with or without TLS, or on a unix socket, with the limits of this API. It
 * handles one request at a time per connection, so that a read after a write on one connection sees the write. It
 * closes gracefully: it accepts no new requests, ends long polls and completes the rest.
 *
 * If its socket is kept for the next process, a restart shows no error to clients: long polls end as if their wait had run
 * out, and the clients' next connections wait in the socket's queue.
 */

import { chmod, rm } from "node:fs/promises";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { systemClock, waitAtMost } from "../../base/clock/index.ts";
import { detach, guardEvents, guardServer, reportDefect } from "../../base/defects/index.ts";
import { FabricError, messageOf } from "../../base/errors/index.ts";
import { keepSocket, socketKeeper, stopAccepting } from "../../base/files/index.ts";
import { Slots } from "../../base/queue/index.ts";
import { mayWait, type ResponseTimes, withoutWait } from "../metrics/response-times.ts";
import { ConnectionShares } from "./connection-shares.ts";
import { type Departures, gatherBody, IncomingRequest, noBody, uploadOf } from "./incoming-request.ts";
import { defaultHttpLimits, type HttpLimits } from "./limits.ts";
import {
  type ApiHandler,
  type ApiResponse,
  type ByteStream,
  isByteStream,
  isUpload,
  plainText,
  takesLongBody,
} from "./request.ts";
import { createTlsFront, type TlsFront, type TlsFrontOptions } from "./tls-front.ts";
import { WriteBatch } from "./write-batch.ts";
import { abandon, writeResponse } from "./write-response.ts";

const action = "answer an HTTP request";

/** Polls that a stop repeats at a time. Thousands may have shared one call to the server, and its calls are limited. */
const repeatsMax = 256;

export type HttpAddress =
  | { readonly kind: "tcp"; readonly host: string; readonly port: number }
  /** Created with mode 0600. */
  | { readonly kind: "unix"; readonly path: string };

export interface HttpServerOptions {
  readonly handle: ApiHandler;
  readonly listen: HttpAddress;
  /** TCP only: the socket outlives this process, if it has a keeper. */
  readonly mayBeKept?: boolean;
  /** TCP only: the connections use TLS. */
  readonly tls?: Omit<TlsFrontOptions, "handshakeMs">;
  readonly limits?: Partial<HttpLimits>;
  readonly times?: ResponseTimes;
  /** Called for a client that is refused a connection, or loses one, because it has its share. */
  readonly onLimited?: (client: string) => void;
}

/** Longest time between two checks of the time limits for requests. */
const checkMsMax = 1000;

/** After a stall of the process, timers run before sockets are read. A request that arrived in time must be served. */
function closeIfStillIdle(socket: Socket): void {
  const { bytesRead } = socket;
  setImmediate(() => socket.bytesRead === bytesRead && socket.destroy());
}

export class HttpServer implements Departures {
  readonly waiting = new Set<AbortController>();
  closing: FabricError | undefined;
  readonly #handle: ApiHandler;
  readonly #limits: HttpLimits;
  readonly #times: ResponseTimes | undefined;
  readonly #server: Server;
  readonly #front: TlsFront | undefined;
  readonly #connections: ConnectionShares;
  readonly #batch = new WriteBatch();
  /** Connections that have not sent a request yet. */
  readonly #silent = new Set<Socket>();
  /** Connections with a request that is not answered yet. */
  readonly #busy = new Set<Socket>();
  /** Requests that wait for earlier ones of their connection. */
  readonly #pipelined = new Map<Socket, (() => void)[]>();

  /** The long polls of a kept socket, which end before the other requests. */
  #polls: { closing: FabricError | undefined; readonly waiting: Set<AbortController> } | undefined;
  readonly #repeats = new Slots(repeatsMax);

  /** @throws API_LISTEN */
  static async listen(options: HttpServerOptions): Promise<HttpServer> {
    const http = new HttpServer(options);
    const { listen } = options;
    const where = listen.kind === "tcp" ? `${listen.host}:${listen.port}` : listen.path;
    try {
      if (listen.kind === "unix") await rm(listen.path, { force: true });
      await new Promise<void>((resolve, reject) => {
        http.#server.once("error", reject);
        const done = () => resolve();
        const keeper = listen.kind === "tcp" && options.mayBeKept ? socketKeeper(listen.port) : undefined;
        if (keeper) http.#polls = { closing: undefined, waiting: new Set() };
        if (listen.kind === "unix") http.#server.listen({ path: listen.path }, done);
        else if (keeper)
          http.#server.listen({ fd: keeper.tcp({ address: listen.host, port: listen.port }) }, done);
        else http.#server.listen({ host: listen.host, port: listen.port }, done);
      });
      if (listen.kind === "unix") await chmod(listen.path, 0o600);
      if (listen.kind === "unix") keepSocket(http.#server, listen.path, { allowHalfOpen: true });
    } catch (cause) {
      http.#server.close();
      const why = messageOf(cause);
      throw new FabricError(
        "API_LISTEN",
        `listen for HTTP on ${where}: ${why}; stop the program that uses it, or choose another`,
        {
          cause,
          details: { address: where },
        },
      );
    }
    return http;
  }

  private constructor({ handle, limits, tls, times, onLimited }: HttpServerOptions) {
    this.#handle = handle;
    this.#times = times;
    this.#limits = { ...defaultHttpLimits, ...limits };
    const { headersTimeoutMs, handshakeMs } = this.#limits;
    const options = {
      maxHeaderSize: this.#limits.headerBytesMax,
      headersTimeout: headersTimeoutMs,
      requestTimeout: this.#limits.requestTimeoutMs,
      keepAliveTimeout: this.#limits.keepAliveMs,
      connectionsCheckingInterval: Math.min(checkMsMax, headersTimeoutMs / 4),
      optimizeEmptyRequests: true,
    };
    this.#front = tls && createTlsFront({ ...tls, handshakeMs }, options);
    this.#server = guardServer(action, this.#front?.server ?? createServer(options));
    this.#connections = new ConnectionShares(this.#limits.connectionsMax, onLimited);
    this.#server.on("connection", (socket: Socket) => this.#connections.admit(socket));
    const stored = [this.#silent, this.#busy, this.#pipelined];
    const forget = function (this: Socket) {
      for (const each of stored) each.delete(this);
    };
    this.#server.on(tls ? "secureConnection" : "connection", (socket: Socket) => {
      this.#silent.add(socket);
      socket.on("close", forget);
    });
    this.#server.on("timeout", closeIfStillIdle);
    this.#server.on("request", (message, response) => this.#accept(message, response));
    this.#server.on("checkContinue", (message, response) => this.#accept(message, response));
  }

  /** The bound port, for TCP listeners with port 0. */
  get port(): number {
    const address = this.#server.address();
    return typeof address === "object" && address ? address.port : 0;
  }

  async close(): Promise<void> {
    const closed = stopAccepting(this.#server, this.#silent);
    const closing = new FabricError("API_CLOSING", "the process is stopping; retry, or use another server");
    if (this.#polls) {
      this.#polls.closing = closing;
      for (const controller of this.#polls.waiting) controller.abort(closing);
      await waitAtMost(systemClock, this.#limits.closeGraceMs, closed);
    }
    this.closing = closing;
    this.#front?.abortHandshakes();
    for (const socket of this.#silent) socket.destroy();
    for (const controller of this.waiting) controller.abort(this.closing);
    const late = setTimeout(() => this.#server.closeAllConnections(), this.#limits.closeGraceMs);
    await closed;
    clearTimeout(late);
  }

  /** Node.js has parsed a request, maybe before the previous one of its connection is answered. */
  #accept(message: IncomingMessage, response: ServerResponse): void {
    const { socket } = message;
    if (this.#silent.size > 0 && this.#silent.delete(socket)) this.#connections.noteFirstRequest(message);
    if (!this.#busy.has(socket)) {
      this.#busy.add(socket);
      this.#read(message, response);
      return;
    }
    const queue = this.#pipelined.get(socket) ?? [];
    this.#pipelined.set(socket, queue);
    if (queue.length >= this.#limits.pipelinedMax) socket.destroy();
    else queue.push(() => this.#read(message, response));
  }

  #read(message: IncomingMessage, response: ServerResponse): void {
    const { method = "", url = "", headers } = message;
    const length = headers["content-length"];
    if (length === undefined && headers["transfer-encoding"] === undefined) {
      this.#answer(message, response, noBody);
      return;
    }
    const { bodyBytesMax } = this.#limits;
    const isLong = Number(length ?? 0) > bodyBytesMax;
    const isStream = isUpload({ method, target: url }) || (isLong && takesLongBody({ method, target: url }));
    if (!isStream && isLong) {
      this.#refuseBody(response);
      return;
    }
    if (headers.expect !== undefined && message.httpVersion === "1.1") response.writeContinue();
    if (isStream) this.#answer(message, response, uploadOf(message));
    else
      gatherBody(guardEvents(action, message), bodyBytesMax, (body) =>
        body ? this.#answer(message, response, body) : this.#refuseBody(response),
      );
  }

  #answer(message: IncomingMessage, response: ServerResponse, body: Uint8Array | ByteStream) {
    // Blocking queries are answered in turns of their own (turns.ts).
    const isBlocking = mayWait(message.url);
    const startMs = isBlocking ? 0 : performance.now();
    if (isBlocking && this.#polls && message.method === "GET")
      return this.#poll(message, response, this.#polls);
    const answering = this.#handle(new IncomingRequest(message, response, this, body)).then(
      (answer) =>
        isBlocking ? this.#write(response, answer) : this.#writeInBatch(response, answer, startMs),
      () => this.#giveUp(response),
    );
    detach(action, answering, () => response.destroy());
  }

  /** A poll that the stop interrupts is repeated as a read that does not wait. */
  #poll(message: IncomingMessage, response: ServerResponse, polls: Departures): void {
    const finish = (answer?: ApiResponse) => {
      if (answer && (answer.status < 500 || !polls.closing)) return this.#write(response, answer);
      if (!polls.closing || response.closed) return this.#giveUp(response);
      message.url = withoutWait(message.url);
      return this.#repeats.run(() =>
        this.#handle(new IncomingRequest(message, response, this, noBody)).then(
          (repeated) => this.#write(response, repeated),
          () => this.#giveUp(response),
        ),
      );
    };
    const answering = this.#handle(new IncomingRequest(message, response, polls, noBody));
    detach(
      action,
      answering.then(finish, () => finish()),
      () => response.destroy(),
    );
  }

  #writeInBatch(response: ServerResponse, answer: ApiResponse, startMs: number): void {
    this.#batch.add(() => {
      this.#write(response, answer);
      this.#times?.note(response.req.method ?? "", answer.status, performance.now() - startMs);
    });
  }

  #write(response: ServerResponse, answer: ApiResponse): void {
    const { socket } = response.req;
    if (response.closed || socket.destroyed) {
      if (isByteStream(answer.body)) abandon(answer.body);
      return;
    }
    try {
      writeResponse(response, answer, {
        stallMs: this.#limits.streamStallMs,
        isLast: (this.#polls ?? this).closing !== undefined,
      });
    } catch (error) {
      reportDefect(action, error);
      if (response.headersSent) response.destroy();
      else this.#write(response, plainText(500, "Internal error: see the log."));
      return;
    }
    const next = this.#pipelined.size > 0 ? this.#pipelined.get(socket)?.shift() : undefined;
    if (next) next();
    else {
      this.#busy.delete(socket);
      this.#pipelined.delete(socket);
    }
  }

  #refuseBody(response: ServerResponse): void {
    const { bodyBytesMax } = this.#limits;
    this.#write(
      response,
      plainText(413, `Request body too large, max size: ${bodyBytesMax} bytes. See limits.http-body-size.`),
    );
  }

  /** Handlers answer unless the client left or the process stops. For the status, see error-status.ts. */
  #giveUp(response: ServerResponse): void {
    this.#write(response, plainText(500, "The request was aborted: the process is stopping."));
  }
}
