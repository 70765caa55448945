/**
 * Serves gRPC over connections that another module has accepted and authenticated. The server of grpc-js is not used.
 * An agent cancels a call whenever a client gives up a blocking query, and that server drops the connection after about 1,100
 * cancellations in a burst. With 1,000 nodes, it also takes 1.3 to 1.6 times the CPU time per heartbeat.
 *
 * Always holds: an unknown path gets the status UNIMPLEMENTED; a connection closes `idleMs` after its last call
 * or its GOAWAY.
 *
 * Source: gRPC over HTTP/2.
 */
import {
  constants,
  createServer,
  type Http2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from "node:http2";
import type { Socket } from "node:net";
import type { Clock, Deadline, Deadlines, Due } from "../../base/clock/index.ts";
import { guardServer } from "../../base/defects/index.ts";
import { outliveStreams, statusCode } from "../../base/grpc/index.ts";
import type { Caller, Certified } from "./caller.ts";
import { cancellationsPerSecond, sessionMemoryMiB } from "./limits.ts";
import { type ServedMethod, ServerCall } from "./server-call.ts";

export interface GrpcServerOptions {
  readonly clock: Clock;
  readonly deadlines: Deadlines;
  readonly messageMaxBytes: number;
  /** Maximum number of concurrent calls per connection; further calls wait at the caller. */
  readonly callsPerConnectionMax: number;
  readonly idleMs: number;
  /** False keeps the defences of node:http2 against floods, for callers that anyone can be. */
  readonly isAuthenticated: boolean;
}

type Serve = (http2: ServerHttp2Stream, caller: Caller) => void;

export class GrpcServer {
  readonly #options: GrpcServerOptions;
  readonly #http2: Http2Server;
  readonly #methods = new Map<string, Serve>();
  readonly #connections = new Map<ServerHttp2Session, Connection>();
  /** The connection that is being set up. */
  #arriving: { readonly socket: Socket; readonly certified: Certified | undefined } | undefined;
  #closed: PromiseWithResolvers<void> | undefined;

  constructor(options: GrpcServerOptions) {
    this.#options = options;
    this.#http2 = guardServer(
      "answer a gRPC call",
      createServer({
        settings: { maxConcurrentStreams: options.callsPerConnectionMax },
        ...(options.isAuthenticated && {
          maxSessionMemory: sessionMemoryMiB,
          streamResetBurst: cancellationsPerSecond,
          streamResetRate: cancellationsPerSecond,
        }),
      }),
    );
    this.#http2.on("session", (session) => this.#begin(outliveStreams(session)));
    this.#http2.on("stream", (stream: ServerHttp2Stream, headers) => this.#route(stream, headers));
  }

  serve<In, Out>(method: ServedMethod<In, Out>, accept: (call: ServerCall<In, Out>) => void): this {
    const { messageMaxBytes } = this.#options;
    this.#methods.set(method.path, (http2, caller) =>
      accept(new ServerCall({ http2, method, caller, messageMaxBytes })),
    );
    return this;
  }

  /** Starts serving the connection. */
  connect(socket: Socket, certified?: Certified): void {
    if (this.#closed) {
      socket.destroy();
      return;
    }
    this.#arriving = { socket, certified };
    this.#http2.emit("connection", socket);
    this.#arriving = undefined;
  }

  /** Waits up to `graceMs` for calls to end, then aborts the others. */
  async close(graceMs: number): Promise<void> {
    this.#closed ??= Promise.withResolvers();
    for (const { session } of this.#connections.values()) session.close();
    if (this.#connections.size === 0) this.#closed.resolve();
    const timer = this.#options.clock.setTimer(graceMs, () => {
      for (const { session } of this.#connections.values()) session.destroy();
    });
    await this.#closed.promise;
    timer.cancel();
  }

  #begin(session: ServerHttp2Session): void {
    const arriving = this.#arriving;
    if (!arriving) {
      session.destroy();
      return;
    }
    const connection = new Connection(session, arriving, this.#options);
    this.#connections.set(session, connection);
    session.on("error", ignored);
    session.once("goaway", () => connection.leaving());
    session.on("close", () => {
      connection.closed();
      this.#connections.delete(session);
      if (this.#connections.size === 0) this.#closed?.resolve();
    });
  }

  #route(stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    const connection = stream.session && this.#connections.get(stream.session as ServerHttp2Session);
    if (!connection) {
      stream.close(constants.NGHTTP2_REFUSED_STREAM);
      return;
    }
    connection.called();
    stream.on("close", () => connection.answered());
    const serve = this.#methods.get(String(headers[":path"]));
    const isGrpc = headers[":method"] === "POST" && headers["content-type"]?.startsWith("application/grpc");
    if (serve && isGrpc) {
      serve(stream, connection);
      return;
    }
    stream.on("error", ignored);
    const refusal = isGrpc
      ? { ":status": 200, "content-type": "application/grpc", "grpc-status": statusCode.unimplemented }
      : { ":status": 415 };
    // node:http2 closes an unread stream after its response. An earlier `close` would discard the response.
    stream.respond(refusal, { endStream: true });
  }
}

class Connection implements Caller, Due {
  readonly session: ServerHttp2Session;
  readonly address: string;
  readonly certified: Certified | undefined;
  readonly #idleCheck: Deadline;
  readonly #clock: Clock;
  readonly #idleMs: number;
  #calls = 0;
  #isLeaving = false;
  #idleSinceMs: number;

  constructor(
    session: ServerHttp2Session,
    { socket, certified }: { readonly socket: Socket; readonly certified: Certified | undefined },
    { clock, deadlines, idleMs }: GrpcServerOptions,
  ) {
    this.session = session;
    this.address = socket.remotePort === undefined ? "unix" : `${socket.remoteAddress}:${socket.remotePort}`;
    this.certified = certified;
    this.#clock = clock;
    this.#idleCheck = deadlines.of(this);
    this.#idleMs = idleMs;
    this.#idleSinceMs = clock.monotonicMs();
    this.#idleCheck.set(idleMs);
  }

  called(): void {
    this.#calls += 1;
  }

  answered(): void {
    this.#calls -= 1;
    if (this.#calls === 0) this.#startIdleTime();
  }

  /** Limits the remaining calls: after GOAWAY and a malformed frame, node:http2 neither reads nor closes the socket. */
  leaving(): void {
    this.#isLeaving = true;
    this.#startIdleTime();
  }

  due(): void {
    if ((this.#calls > 0 && !this.#isLeaving) || this.session.destroyed) return;
    const leftMs = this.#idleSinceMs + this.#idleMs - this.#clock.monotonicMs();
    if (leftMs > 0) this.#idleCheck.set(leftMs);
    else if (this.session.closed) this.session.destroy();
    else {
      this.session.close();
      // A disconnected peer does not receive the final message.
      this.#idleCheck.set(this.#idleMs);
    }
  }

  closed(): void {
    this.#idleCheck.cancel();
  }

  #startIdleTime(): void {
    this.#idleSinceMs = this.#clock.monotonicMs();
    if (!this.#idleCheck.isSet) this.#idleCheck.set(this.#idleMs);
  }
}

/** Ignores an error because `close` follows. */
function ignored(): void {}
