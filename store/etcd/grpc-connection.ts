/**
 * One connection to a member of etcd, through grpc-js.
 *
 * Always holds:
 * - No call is sent twice, not even one that the member refused unseen.
 * - The library never connects again by itself, because the next connection may lead to another etcd.
 * - Proxy variables have no effect.
 *
 * Cost: the library adds about 0.2 ms of CPU time to a call. Its lower interface, `Channel.createCall`, saves at most 2 %.
 */
import type { SecureContext } from "node:tls";
import {
  type Client,
  connectivityState,
  Metadata as Headers,
  logVerbosity,
  type StatusObject,
  setLogVerbosity,
} from "@grpc/grpc-js";
import { guardEvents } from "../../base/defects/index.ts";
import { statusCode } from "../../base/grpc/index.ts";
import { CallFailure, OversizedReply } from "./call-failure.ts";
import type { Call, Metadata, OpenCall, ReplyReader } from "./calls.ts";
import { clientOf } from "./grpc-sockets.ts";
import type { EtcdLimits } from "./limits.ts";

// The library would write plain lines into the log.
setLogVerbosity(logVerbosity.NONE);

/** The library's text for a reply above the limit of the connection. */
const oversized = "Received message larger than max";
const asBuffer = (bytes: Uint8Array) => Buffer.from(bytes);

export class GrpcConnection {
  readonly #limits: EtcdLimits;
  readonly #pingWaitMs: number;
  readonly #sockets = new AbortController();
  readonly #client: Client;
  #started = 0;
  #running = 0;
  #isClosed = false;

  /** `address` is `HOST:PORT`, with IPv6 in brackets. Without `tls`, the connection is plain text. */
  constructor(address: string, tls: SecureContext | undefined, limits: EtcdLimits) {
    this.#limits = limits;
    this.#pingWaitMs = limits.pingWaitMs;
    const peer = { address, tls, signal: this.#sockets.signal };
    // The windows keep their 64 KiB. On a slow path, more would hold up the read that tells it from a broken one.
    this.#client = clientOf(peer, {
      "grpc.enable_retries": 0,
      "grpc.enable_http_proxy": 0,
      "grpc.enable_channelz": 0,
      "grpc.max_receive_message_length": limits.answerBytesMax,
      // etcd ends a connection that pings more often than every 5 s, or while it has no call.
      "grpc.keepalive_time_ms": 10_000,
      "grpc.keepalive_timeout_ms": this.#pingWaitMs,
    });
  }

  /** True once the connection is lost or closed. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** The library cannot reuse stream ids, nor follow a change of the round trip with its timeout for pings. */
  get needsSuccessor(): boolean {
    const { connectionCallsMax, pingWaitMs } = this.#limits;
    return this.#started >= connectionCallsMax || Math.abs(Math.log2(pingWaitMs / this.#pingWaitMs)) >= 1;
  }

  /** Resolves when the member has sent its HTTP/2 settings, which proves that it accepts the certificate. Has no time limit. */
  async open(): Promise<void> {
    const { IDLE, CONNECTING, READY } = connectivityState;
    const channel = this.#client.getChannel();
    let state = channel.getConnectivityState(true);
    while (state === IDLE || state === CONNECTING) {
      await new Promise((resolve) => channel.watchConnectivityState(state, Infinity, resolve));
      state = channel.getConnectivityState(false);
    }
    if (state === READY) return channel.watchConnectivityState(READY, Infinity, () => this.#lost());
    // The library tells the reason only to a call.
    const { details } = await new Promise<StatusObject>((resolve) =>
      this.#client
        .makeUnaryRequest("/", asBuffer, asBuffer, Buffer.of(), () => undefined)
        .on("status", resolve),
    );
    const reason = /Last error: (?:\w*Error: )?(.*?)(?: \([\dT:.-]+Z\))?\. Resolution note/s.exec(details);
    throw new CallFailure(statusCode.unavailable, reason?.[1] ?? details);
  }

  /** Rejects with a CallFailure. */
  unary<Input, Output>(
    call: Call<Input, Output>,
    message: Input,
    metadata: Metadata,
    timeoutMs: number,
  ): Promise<Output> {
    return new Promise((resolve, reject) => {
      const answered = (status: StatusObject | null, reply?: Output) => {
        this.#ended();
        if (!status) resolve(reply as Output);
        else if (status.code !== statusCode.deadlineExceeded) reject(this.#failureOf(call, status));
        else reject(new CallFailure(status.code, `no reply within ${Math.ceil(timeoutMs)} ms`));
      };
      const options = { deadline: Date.now() + timeoutMs };
      const request = call.encode(message);
      const decode = decoderOf(call);
      this.#client.makeUnaryRequest(
        call.path,
        asBuffer,
        decode,
        request,
        headersOf(metadata),
        options,
        answered,
      );
      this.#began();
    });
  }

  stream<Input, Output>(
    call: Call<Input, Output>,
    metadata: Metadata,
    reader: ReplyReader<Output>,
  ): OpenCall<Input> {
    const stream = this.#client.makeBidiStreamRequest(
      call.path,
      asBuffer,
      decoderOf(call),
      headersOf(metadata),
    );
    this.#began();
    let isOver = false;
    guardEvents("read an answer of etcd", stream, () => stream.cancel())
      .on("data", (reply: Output) => isOver || reader.reply(reply))
      .on("error", () => undefined)
      .on("status", (status: StatusObject) => {
        this.#ended();
        if (isOver) return;
        isOver = true;
        reader.ended(status.code === statusCode.ok ? undefined : this.#failureOf(call, status));
      });
    return {
      write: (message) => isOver || stream.write(call.encode(message)),
      cancel: () => {
        isOver = true;
        stream.cancel();
      },
    };
  }

  /** Calls in progress may finish. */
  close(): void {
    this.#isClosed = true;
    if (this.#running > 0) return;
    this.#client.close();
    this.#sockets.abort();
  }

  /** After a GOAWAY, the calls in progress go on. */
  #lost(): void {
    this.#client.close();
    this.close();
  }

  #began(): void {
    this.#started++;
    this.#running++;
  }

  #ended(): void {
    this.#running--;
    if (this.#isClosed) this.close();
  }

  /** The library's status has no fields after a reply with an unknown compression. */
  #failureOf(
    { replyBytesMax = this.#limits.answerBytesMax }: Call<never, unknown>,
    { code = statusCode.unknown, details = "the reply is unreadable" }: Partial<StatusObject>,
  ): CallFailure {
    return details.includes(oversized) ? new OversizedReply(replyBytesMax) : new CallFailure(code, details);
  }
}

/** The library has one limit per connection, so a lower one applies only when the reply has arrived. */
function decoderOf<Output>({ decode, replyBytesMax = Infinity }: Call<never, Output>) {
  return (bytes: Buffer) => {
    if (bytes.length > replyBytesMax) throw new CallFailure(statusCode.resourceExhausted, oversized);
    return decode(bytes);
  };
}

function headersOf(metadata: Metadata): Headers {
  const headers = new Headers();
  for (const [name, value] of Object.entries(metadata)) headers.set(name, value);
  return headers;
}
