/**
 * One member of the cluster: the gRPC calls to it, and its recent state. No call is ever sent again here, because a write
 * must be sent only once.
 *
 * Source: gRPC over HTTP/2.
 */
import { type ClientHttp2Stream, constants, type IncomingHttpHeaders } from "node:http2";
import type { SecureContext } from "node:tls";
import { guardEvents } from "../../base/defects/index.ts";
import { isFabricError, messageOf } from "../../base/errors/index.ts";
import { encodeFrame, FrameReader, fromHeaders, statusCode } from "../../base/grpc/index.ts";
import { CallFailure, OversizedReply } from "./call-failure.ts";
import type { Call } from "./calls.ts";
import { Channel } from "./channel.ts";
import type { EtcdLimits } from "./limits.ts";

/** Headers of a call. */
export type Metadata = Readonly<Record<string, string>>;

export interface ReplyReader<Output> {
  reply(message: Output): void;
  /** Called once and last, unless the caller has cancelled. Without a failure, etcd ended the call with status OK. */
  ended(failure?: CallFailure): void;
}

export interface OpenCall<Input> {
  write(message: Input): void;
  cancel(): void;
}

export class Member {
  readonly address: string;
  /** etcd's id of the member that last responded to a probe at this address. */
  id: bigint | undefined;
  /** In monotonic time. */
  penaltyUntilMs = 0;
  readonly #channel: Channel;
  readonly #replyBytesMax: number;
  #admittedOn: object | undefined;

  /** Without `tls`, the connection is plain text. */
  constructor(address: string, tls: (() => SecureContext) | undefined, limits: EtcdLimits) {
    this.address = address;
    this.#channel = new Channel(address, tls, limits);
    this.#replyBytesMax = limits.answerBytesMax;
  }

  /** True when its cluster and leader were checked since it last failed. A new connection may lead to another etcd. */
  get admitted(): boolean {
    return this.#admittedOn !== undefined && this.#admittedOn === this.#channel.session;
  }

  set admitted(isAdmitted: boolean) {
    this.#admittedOn = isAdmitted ? this.#channel.session : undefined;
  }

  /** Resolves when connected; until then nothing has been sent. @throws STORE_UNAVAILABLE */
  ready(timeoutMs: number): Promise<void> {
    return this.#channel.connected(timeoutMs);
  }

  /** Needs a connection, as `stream` does. Rejects with a CallFailure. */
  unary<Input, Output>(
    call: Call<Input, Output>,
    message: Input,
    metadata: Metadata,
    timeoutMs: number,
  ): Promise<Output> {
    return new Promise((resolve, reject) => {
      const frame = encodeFrame(call.encode(message));
      const http2 = this.#begin(call, { ...metadata, "grpc-timeout": `${Math.ceil(timeoutMs)}m` });
      if (!http2) return reject(noConnection());
      let reply: Output | undefined;
      const timer = setTimeout(() => {
        cancel();
        reject(new CallFailure(statusCode.deadlineExceeded, `no reply within ${Math.ceil(timeoutMs)} ms`));
      }, timeoutMs);
      const cancel = this.#read(http2, call, {
        reply: (message) => {
          reply = message;
        },
        ended: (failure) => {
          clearTimeout(timer);
          if (!failure && reply !== undefined) resolve(reply);
          else reject(failure ?? new CallFailure(statusCode.internal, "the call ended without a reply"));
        },
      });
      http2.end(frame);
    });
  }

  stream<Input, Output>(
    call: Call<Input, Output>,
    metadata: Metadata,
    reader: ReplyReader<Output>,
  ): OpenCall<Input> {
    const http2 = this.#begin(call, metadata);
    if (!http2) {
      const failing = setImmediate(() => reader.ended(noConnection()));
      return { write: () => undefined, cancel: () => clearImmediate(failing) };
    }
    return {
      write: (message) => {
        if (!http2.closed) http2.write(encodeFrame(call.encode(message)));
      },
      cancel: this.#read(http2, call, reader),
    };
  }

  close(): void {
    this.#channel.close();
  }

  #begin({ path }: { readonly path: string }, metadata: Metadata): ClientHttp2Stream | undefined {
    return this.#channel.request({
      ":method": "POST",
      ":path": path,
      ":authority": this.address,
      "content-type": "application/grpc",
      te: "trailers",
      ...metadata,
    });
  }

  /** Returns the function that cancels the call. */
  #read<Output>(
    http2: ClientHttp2Stream,
    { decode, replyBytesMax = this.#replyBytesMax }: Call<never, Output>,
    reader: ReplyReader<Output>,
  ): () => void {
    const frames = new FrameReader(replyBytesMax);
    let headers: IncomingHttpHeaders = {};
    let isOver = false;
    const cancel = () => {
      if (isOver) return;
      isOver = true;
      this.#channel.count(-1);
      if (!http2.closed) http2.close(constants.NGHTTP2_CANCEL);
    };
    const end = (failure: CallFailure | undefined) => {
      if (isOver) return;
      cancel();
      reader.ended(failure);
    };
    const fail = (error: unknown) => end(new CallFailure(statusCode.unavailable, messageOf(error)));
    const keep = (received: IncomingHttpHeaders) => {
      headers = received;
    };
    const finish = () => isOver || end(failureIn(headers));
    this.#channel.count(1);
    guardEvents("read an answer of etcd", http2);
    http2.on("response", keep).on("trailers", keep).on("error", fail).on("end", finish).on("close", finish);
    http2.on("data", (chunk: Buffer) => {
      let replies: readonly Output[] = [];
      try {
        replies = frames.read(chunk).map(decode);
      } catch (error) {
        if (isFabricError(error, "CONTROL_LIMIT")) end(new OversizedReply(replyBytesMax));
        else fail(error);
      }
      for (const reply of replies) if (!isOver) reader.reply(reply);
    });
    return cancel;
  }
}

function noConnection(): CallFailure {
  return new CallFailure(statusCode.unavailable, "the connection has ended");
}

function failureIn(headers: IncomingHttpHeaders): CallFailure | undefined {
  const status = fromHeaders(headers);
  if (status) return status.code === statusCode.ok ? undefined : new CallFailure(status.code, status.details);
  // A proxy before etcd may refuse a call by its HTTP status alone.
  const http = Number(headers[":status"] ?? 200);
  const why = http === 200 ? "the connection ended during the call" : `the reply has HTTP status ${http}`;
  return new CallFailure(codeOfHttpStatus.get(http) ?? statusCode.unavailable, why);
}

/** Source: gRPC's http-grpc-status-mapping.md. */
const codeOfHttpStatus: ReadonlyMap<number, number> = new Map([
  [401, statusCode.unauthenticated],
  [403, statusCode.permissionDenied],
  [404, statusCode.unimplemented],
]);
