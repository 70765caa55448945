/**
 * A gRPC client with one HTTP/2 session to one server. When its stream ids run low, new calls move to a further session.
 *
 * Each step of connecting has its own timeout, so a slow step takes no time from the next. The resolver may wait for a
 * silent name server. A reachable machine usually accepts a connection within a second. The server itself may have ten
 * thousand agents to admit, and an agent that gives up and retries makes that queue longer. A refused connection fails
 * immediately.
 *
 * The client of grpc-js is not used. An idle agent has 5 % of its memory to spare, and that client takes all of it: 2.0 of 40 MiB,
 * and 6 % of the heap.
 */

import { type ClientHttp2Session, connect as connectHttp2, constants, type Http2Session } from "node:http2";
import { connect as connectTcp, isIP, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { detach } from "../../base/defects/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { outliveStreams } from "../../base/grpc/index.ts";
import { type ServerTls, serverName } from "../trust/server-tls.ts";
import { isUnknownAuthority } from "../trust/unknown-authority.ts";
import { socketAddress } from "./address.ts";
import { CallSessions } from "./call-sessions.ts";
import { type CalledMethod, ClientCall } from "./client-call.ts";
import type { ConnectTimeouts } from "./connect-timeouts.ts";
import { grpcLimits, sessionMemoryMiB } from "./limits.ts";

export interface GrpcClientOptions {
  /** `unix:PATH`, or `HOST:PORT` with IPv6 in brackets. */
  readonly server: string;
  /** Credentials for this server; undefined means plain text. */
  readonly tls: ServerTls | undefined;
  /** Returns the credentials for a further session, which may begin months later. Default: `tls`. */
  readonly currentTls?: (() => Promise<ServerTls | undefined>) | undefined;
  readonly messageMaxBytes: number;
  /** For callers that retry. Without it, the TCP connection gets as much time as the handshake. */
  readonly connectTimeouts?: ConnectTimeouts;
}

export interface CallOptions {
  /** For error messages, for example `claim block of network "web"`. */
  readonly action: string;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

/** TLS 1.3 lets a server refuse a certificate only after the client has finished its handshake. */
const afterHandshake = "it closed the connection, as it does for a revoked certificate (see its log)";
/** Timeout for each step of a further session and for its pings, and the delay after a failed attempt. */
const successorMs = 10_000;

export class GrpcClient {
  /** IP address of the server, once it has accepted the TCP connection. */
  remoteAddress: string | undefined;
  /** The time that the server took to accept the TCP connection, once it has. It includes the look-up of a name. */
  roundTripMs = 0;
  /** Called whenever a call receives data, even a part of a message. On a slow path this is the only sign of life. */
  onData: (() => void) | undefined;
  readonly #options: GrpcClientOptions;
  #socket: Socket | undefined;
  readonly #sessions = new CallSessions(() => detach("replace a gRPC connection", this.#addSuccessor()));
  /** Makes the connection of a further session, while that is in progress. */
  #successor: GrpcClient | undefined;
  #successorNotBeforeMs = 0;
  #step: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(options: GrpcClientOptions) {
    this.#options = options;
  }

  /** Resolves when the server is reachable. @throws CONTROL_UNAVAILABLE when it is not, or a step takes too long */
  async reached(handshakeTimeoutMs: number): Promise<void> {
    this.#sessions.add(await this.#openSession(handshakeTimeoutMs));
  }

  /** True if new calls no longer use the connection of this call. */
  hasMovedFrom(call: { readonly session: Http2Session | undefined }): boolean {
    return call.session !== (this.#sessions.current ?? call.session);
  }

  async #addSuccessor(): Promise<void> {
    if (performance.now() < this.#successorNotBeforeMs) return;
    this.#successorNotBeforeMs = Number.POSITIVE_INFINITY;
    try {
      const tls = (await this.#options.currentTls?.()) ?? this.#options.tls;
      if (this.#isClosed) return;
      this.#successor = new GrpcClient({ ...this.#options, tls });
      // The heartbeats of the first session do not show whether this one works.
      this.#sessions.add(await this.#successor.#openSession(successorMs), successorMs);
      this.#successorNotBeforeMs = 0;
    } catch {
      // The worn session still has half of its ids, and a later call causes the next attempt.
      this.#successorNotBeforeMs = performance.now() + successorMs;
    } finally {
      this.#successor = undefined;
    }
  }

  async #openSession(handshakeTimeoutMs: number): Promise<ClientHttp2Session> {
    const { tls } = this.#options;
    let isAfterHandshake = false;
    let session: ClientHttp2Session;
    try {
      const tcp = await this.#connect(handshakeTimeoutMs);
      this.remoteAddress = tcp.remoteAddress;
      this.#beginStep(handshakeTimeoutMs, "it does not answer");
      const socket = tls ? await secured(tcp, tls) : tcp;
      this.#socket = socket;
      isAfterHandshake = tls !== undefined;
      this.#beginStep(handshakeTimeoutMs, "it does not answer");
      session = await settled(socket, tls ? afterHandshake : "the connection ended");
    } catch (error) {
      this.close();
      throw this.#unreachable(error, isAfterHandshake);
    } finally {
      clearTimeout(this.#step);
    }
    if (this.#isClosed) throw this.#unreachable();
    return session;
  }

  /** Starts a call with any number of messages, on the connection `on` if one is given. @throws CONTROL_UNAVAILABLE */
  open<Out, In>(
    method: CalledMethod<Out, In>,
    action: string,
    headers: Readonly<Record<string, string>> = {},
    on?: Http2Session,
  ): ClientCall<Out, In> {
    const { server, messageMaxBytes } = this.#options;
    const http2 = this.#sessions.request(
      {
        [constants.HTTP2_HEADER_METHOD]: "POST",
        [constants.HTTP2_HEADER_PATH]: method.path,
        "content-type": "application/grpc",
        te: "trailers",
        ...headers,
      },
      on,
    );
    if (!http2) throw this.#unreachable();
    return new ClientCall({ http2, method, messageMaxBytes, action, server, onData: () => this.onData?.() });
  }

  /** @throws the server's error, CONTROL_UNAVAILABLE, CONTROL_TIMEOUT, the signal's reason */
  unary<Request, Reply>(
    method: CalledMethod<Request, Reply>,
    request: Request,
    { action, timeoutMs, signal }: CallOptions,
  ): Promise<Reply> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(signal.reason);
      const call = this.open(method, action, { "grpc-timeout": `${Math.ceil(timeoutMs)}m` });
      const onAbort = () => call.cancel();
      const timer = setTimeout(() => call.fail(tooLate(action, this.#options.server)), timeoutMs);
      let reply: Reply | undefined;
      call.read({
        message: (message) => {
          reply = message;
        },
        ended: () => reply !== undefined && resolve(reply),
        gone: (error) => {
          clearTimeout(timer);
          signal?.removeEventListener("abort", onAbort);
          reject(signal?.aborted ? signal.reason : (error ?? this.#unreachable()));
        },
      });
      signal?.addEventListener("abort", onAbort, { once: true });
      call.write(request);
      call.end();
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#sessions.destroy();
    this.#successor?.close();
    this.#socket?.destroy();
  }

  #connect(defaultTimeoutMs: number): Promise<Socket> {
    const { server, connectTimeouts } = this.#options;
    const timeoutMs = connectTimeouts?.msFor(server) ?? defaultTimeoutMs;
    const place = socketAddress(server);
    const startMs = performance.now();
    return new Promise((resolve, reject) => {
      // Node gives up each address of a name but the last after this time, by default 250 ms.
      const socket = connectTcp({ ...place, noDelay: true, autoSelectFamilyAttemptTimeout: timeoutMs });
      this.#socket = socket;
      const expired = () => connectTimeouts?.expired(server);
      let addresses = 0;
      const found = () => this.#beginStep(++addresses * timeoutMs, "it does not answer", expired);
      if ("host" in place && isIP(place.host) === 0) {
        this.#beginStep(grpcLimits.lookupTimeoutMs, "the name servers do not answer");
        socket.on("lookup", found);
      } else found();
      socket.once("connectionAttemptTimeout", expired);
      socket.on("error", reject);
      socket.once("close", () => reject(this.#unreachable()));
      socket.once("connect", () => {
        this.roundTripMs = performance.now() - startMs;
        connectTimeouts?.connected(server, this.roundTripMs);
        resolve(socket);
      });
    });
  }

  /** Ends the attempt with `reason` unless the next step begins in time. */
  #beginStep(timeoutMs: number, reason: string, onExpiry?: () => void): void {
    clearTimeout(this.#step);
    this.#step = setTimeout(() => {
      onExpiry?.();
      this.#socket?.destroy(new Error(reason));
    }, timeoutMs);
  }

  #unreachable(cause?: unknown, isAfterHandshake = false): FabricError {
    const { server } = this.#options;
    if (isFabricError(cause)) return cause;
    if (isUnknownAuthority(cause)) return unknownAuthority(server, cause);
    // Node reports the failures of a name's addresses together, without a message.
    const last: unknown = cause instanceof AggregateError ? cause.errors.at(-1) : cause;
    const why = last instanceof Error ? last.message : "it does not answer";
    return new FabricError(
      "CONTROL_UNAVAILABLE",
      `reach server ${server}: ${why}; the agent retries automatically`,
      { cause, details: { server, ...(isAfterHandshake && { isAfterHandshake }) } },
    );
  }
}

/** Resolves when both sides are authenticated. */
function secured(socket: Socket, tls: ServerTls): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const wrapped = connectTls({ socket, ...tls, servername: serverName, ALPNProtocols: ["h2"] });
    wrapped.once("secureConnect", () => resolve(wrapped));
    wrapped.on("error", reject);
    wrapped.once("close", () => reject(new Error("the connection ended")));
  });
}

/** Resolves when the server has sent its HTTP/2 settings, which proves that it serves requests. */
function settled(socket: Socket, whyClosed: string): Promise<ClientHttp2Session> {
  return new Promise((resolve, reject) => {
    const session = connectHttp2("http://heddle", {
      createConnection: () => socket,
      maxSessionMemory: sessionMemoryMiB,
      settings: { enablePush: false, initialWindowSize: grpcLimits.callWindowBytes },
    });
    outliveStreams(session).on("error", reject);
    session.once("close", () => reject(new Error(whyClosed)));
    session.once("remoteSettings", () => {
      session.setLocalWindowSize(grpcLimits.connectionWindowBytes);
      resolve(session);
    });
  });
}

function unknownAuthority(server: string, cause: unknown): FabricError {
  return new FabricError(
    "CONTROL_IDENTITY_REFUSED",
    `reach server ${server}: its certificate is from an unknown authority`,
    {
      fix: "check the address; if the servers lost their store, restore its backup with `heddle snapshot restore FILE`; if no backup has the authority, join again with the token of `heddle ca reset --force` there",
      cause,
      details: { server },
    },
  );
}

export function tooLate(action: string, server: string): FabricError {
  return new FabricError("CONTROL_TIMEOUT", `${action}: server ${server} did not answer in time; try again`, {
    details: { server },
  });
}
