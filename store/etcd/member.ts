/**
 * One member of the cluster: the connection to it, and its recent state. A lost connection is opened again at the next use.
 * After a failed attempt, the member counts as unreachable until a later attempt in the background succeeds, so that calls
 * go to other members at once.
 *
 * An attempt has no time limit, because it may only be slow. But the kernel repeats a lost SYN after up to a minute, so a
 * second attempt starts again and again beside the first one. The one that connects is kept.
 *
 * A connection that needs a successor gets it in the same way, while it goes on carrying calls.
 */
import { isIP } from "node:net";
import type { SecureContext } from "node:tls";
import { Backoff } from "../../base/clock/index.ts";
import { messageOf } from "../../base/errors/index.ts";
import { statusCode } from "../../base/grpc/index.ts";
import { CallFailure, unreachable } from "./call-failure.ts";
import type { Call, Metadata, OpenCall, ReplyReader } from "./calls.ts";
import { GrpcConnection } from "./grpc-connection.ts";
import { hostOf } from "./grpc-sockets.ts";
import type { EtcdLimits } from "./limits.ts";

const retryMs = { min: 100, max: 2000 } as const;

export class Member {
  readonly address: string;
  /** etcd's id of the member that last responded to a probe at this address. */
  id: bigint | undefined;
  /** In monotonic time. */
  penaltyUntilMs = 0;
  readonly #connect: () => GrpcConnection;
  readonly #secondAttemptMs: number;
  readonly #backoff = new Backoff(retryMs.min, retryMs.max);
  readonly #waiting = new Set<(failure?: string) => void>();
  #latest: GrpcConnection | undefined;
  #admittedOn: GrpcConnection | undefined;
  /** The first attempt, and the latest beside it. */
  #attempts: GrpcConnection[] = [];
  #attemptedAtMs = 0;
  /** Why the last attempt failed, until one succeeds. */
  #failure: string | undefined;
  #retry: NodeJS.Timeout | undefined;

  /** `address` is `HOST:PORT`, with IPv6 in brackets. Without `tls`, the connection is plain text. */
  constructor(address: string, tls: (() => SecureContext) | undefined, limits: EtcdLimits) {
    this.address = address;
    this.#connect = () => new GrpcConnection(address, tls?.(), limits);
    // Each attempt looks up a name again, which can occupy a thread for long.
    this.#secondAttemptMs = isIP(hostOf(address)) === 0 ? limits.slowTimeoutMs : limits.reconnectMs;
  }

  /** True when its cluster and leader were checked since it last failed. A new connection may lead to another etcd. */
  get admitted(): boolean {
    return this.#admittedOn?.isClosed === false;
  }

  set admitted(isAdmitted: boolean) {
    this.#admittedOn = isAdmitted ? this.#latest : undefined;
  }

  /** Resolves when connected, and rejects as soon as the member is known to be unreachable. @throws STORE_UNAVAILABLE */
  async ready(timeoutMs: number): Promise<void> {
    if (this.#latest?.isClosed === false) return;
    this.#attemptIfDue();
    const failure = this.#failure ?? (await this.#outcome(timeoutMs));
    if (failure !== undefined) throw unreachable(this.address, failure);
  }

  /** Needs a connection, as `stream` does. Rejects with a CallFailure. */
  unary<Input, Output>(
    call: Call<Input, Output>,
    message: Input,
    metadata: Metadata,
    timeoutMs: number,
  ): Promise<Output> {
    return this.#forCall()?.unary(call, message, metadata, timeoutMs) ?? Promise.reject(noConnection());
  }

  stream<Input, Output>(
    call: Call<Input, Output>,
    metadata: Metadata,
    reader: ReplyReader<Output>,
  ): OpenCall<Input> {
    const connection = this.#forCall();
    if (connection) return connection.stream(call, metadata, reader);
    const failing = setImmediate(() => reader.ended(noConnection()));
    return { write: () => undefined, cancel: () => clearImmediate(failing) };
  }

  /** Calls in progress may finish. */
  close(): void {
    this.#settle("the client is closed");
    this.#latest?.close();
  }

  #forCall(): GrpcConnection | undefined {
    if (this.#latest?.isClosed !== false) return undefined;
    if (this.#latest.needsSuccessor) this.#attemptIfDue();
    return this.#latest;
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
    for (const second of this.#attempts.splice(1)) second.close();
    this.#attemptedAtMs = performance.now();
    const connection = this.#connect();
    this.#attempts.push(connection);
    connection
      .open()
      .then(() => this.#attempts.includes(connection) && this.#use(connection))
      .catch((error: unknown) => {
        if (!this.#attempts.includes(connection)) return;
        this.#settle(messageOf(error));
        this.#retry = setTimeout(() => this.#attempt(), this.#backoff.nextMs()).unref();
      });
  }

  #use(connection: GrpcConnection): void {
    this.#attempts = this.#attempts.filter((other) => other !== connection);
    this.#latest?.close();
    this.#latest = connection;
    this.#backoff.reset();
    this.#settle(undefined);
  }

  /** Ends all attempts, and tells the callers that wait. */
  #settle(failure: string | undefined): void {
    clearTimeout(this.#retry);
    for (const attempt of this.#attempts.splice(0)) attempt.close();
    this.#failure = failure;
    for (const done of this.#waiting) done(failure);
  }
}

function noConnection(): CallFailure {
  return new CallFailure(statusCode.unavailable, "the connection has ended");
}
