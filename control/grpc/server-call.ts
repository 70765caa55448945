/**
 * The server's end of a gRPC call. It ends with a status, which carries a FabricError unchanged. A message that names
 * another node than the caller ends the call with that error.
 *
 * Always holds: nothing is written after `end` or `fail`.
 *
 * Source: gRPC over HTTP/2.
 */
import { constants, type OutgoingHttpHeaders, type ServerHttp2Stream } from "node:http2";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { statusCode, toHeaders } from "../../base/grpc/index.ts";
import { toWireStatus } from "../wire-error.ts";
import { assertOwnNode, type Caller } from "./caller.ts";
import { MessageStream, type Method } from "./message-stream.ts";

export type ServedMethod<In, Out> = Pick<
  Method<In, Out>,
  "path" | "requestDeserialize" | "responseSerialize"
>;

export interface ServerCallOptions<In, Out> {
  readonly http2: ServerHttp2Stream;
  readonly method: ServedMethod<In, Out>;
  readonly caller: Caller;
  readonly messageMaxBytes: number;
}

const responseHeaders = { ":status": 200, "content-type": "application/grpc" } as const;
/** Time for a caller to receive the status and to end its half of the stream. */
const statusWaitMs = 10_000;

export class ServerCall<In, Out> extends MessageStream<In, Out, ServerHttp2Stream> {
  readonly caller: Caller;
  readonly #method: ServedMethod<In, Out>;
  #status: OutgoingHttpHeaders | undefined;

  constructor({ http2, method, caller, messageMaxBytes }: ServerCallOptions<In, Out>) {
    super(http2, messageMaxBytes);
    this.caller = caller;
    this.#method = method;
  }

  override writeFrame(frame: Uint8Array, taken?: () => void): void {
    const { http2 } = this;
    if (this.isOver || http2.destroyed) return;
    if (!http2.headersSent) {
      http2.respond(responseHeaders, { waitForTrailers: true });
      http2.on("wantTrailers", () => http2.sendTrailers(this.#status ?? {}));
    }
    http2.write(frame, taken);
  }

  /** Ends the call with status OK. */
  override end(): void {
    this.#finish({ "grpc-status": statusCode.ok });
  }

  /** Ends the call with an error; a FabricError arrives unchanged. */
  override fail(error: unknown): void {
    this.#finish(toHeaders(toWireStatus(error)));
  }

  protected override encode(message: Out): Uint8Array {
    return this.#method.responseSerialize(message);
  }

  protected override decode(bytes: Buffer): In {
    const message = this.#parse(bytes);
    assertOwnNode(this.caller, message);
    return message;
  }

  #parse(bytes: Buffer): In {
    try {
      return this.#method.requestDeserialize(bytes);
    } catch (cause) {
      if (isFabricError(cause)) throw cause;
      throw new FabricError(
        "CONTROL_PROTOCOL",
        "read a message: the message does not match the protocol; install the same release on agent and server",
        { cause },
      );
    }
  }

  #finish(status: OutgoingHttpHeaders): void {
    const { http2 } = this;
    if (this.isOver || http2.destroyed) return;
    this.isOver = true;
    this.#status = status;
    if (http2.headersSent) http2.end();
    else http2.respond({ ...responseHeaders, ...status }, { endStream: true });
    if (!http2.readableEnded) http2.setTimeout(statusWaitMs, () => http2.close(constants.NGHTTP2_NO_ERROR));
  }
}
