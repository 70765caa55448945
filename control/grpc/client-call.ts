/**
 * The client's end of a gRPC call. It ends with the server's status; a FabricError arrives as the same error. A caller
 * that loses interest calls `cancel`.
 *
 * Source: gRPC over HTTP/2.
 */

import { type ClientHttp2Stream, constants, type Http2Session, type IncomingHttpHeaders } from "node:http2";
import { guardEvents, isDefect, reportDefect } from "../../base/defects/index.ts";
import { FabricError, isFabricError, messageOf } from "../../base/errors/index.ts";
import { type CallStatus, fromHeaders, statusCode } from "../../base/grpc/index.ts";
import { fromServiceError } from "../wire-error.ts";
import { type MessageReader, MessageStream, type Method } from "./message-stream.ts";

export type CalledMethod<Out, In> = Pick<
  Method<Out, In>,
  "path" | "requestSerialize" | "responseDeserialize"
>;

export interface ClientCallOptions<Out, In> {
  readonly http2: ClientHttp2Stream;
  readonly method: Omit<CalledMethod<Out, In>, "path">;
  readonly messageMaxBytes: number;
  /** Operation and peer, for error messages. */
  readonly action: string;
  readonly server: string;
  readonly onData: () => void;
}

/** Reset codes with a more specific status than UNAVAILABLE. */
const statusOfReset: ReadonlyMap<number, number> = new Map([
  [constants.NGHTTP2_CANCEL, statusCode.cancelled],
  [constants.NGHTTP2_ENHANCE_YOUR_CALM, statusCode.resourceExhausted],
]);

const reading = "read the answer to a gRPC call";

export class ClientCall<Out, In> extends MessageStream<In, Out, ClientHttp2Stream> {
  readonly #options: ClientCallOptions<Out, In>;
  #headers: IncomingHttpHeaders = {};
  #reader: MessageReader<In> | undefined;
  #error: FabricError | undefined;

  constructor(options: ClientCallOptions<Out, In>) {
    const { http2, messageMaxBytes } = options;
    super(guardEvents(reading, http2), messageMaxBytes);
    this.#options = options;
    const keep = (headers: IncomingHttpHeaders) => {
      this.#headers = headers;
    };
    http2.on("response", keep);
    http2.on("trailers", keep);
    http2.on("error", ({ message }) => {
      this.#error ??= this.#errorOf({ code: statusCode.unavailable, details: message });
    });
  }

  /** The connection that carries the call, until the call is over. */
  get session(): Http2Session | undefined {
    return this.http2.session;
  }

  override read(reader: MessageReader<In>): void {
    this.#reader = reader;
    const over = () => this.#finish(this.endError());
    super.read({ message: (message) => reader.message(message), ended: over, gone: over });
  }

  override async *messages(): AsyncGenerator<In, void> {
    let failure: unknown;
    try {
      yield* super.messages();
    } catch (error) {
      failure = error;
    }
    const error = isFabricError(failure) ? failure : this.endError();
    if (error) throw error;
  }

  override writeFrame(frame: Uint8Array, taken?: () => void): void {
    if (!this.isOver && !this.http2.destroyed) this.http2.write(frame, taken);
  }

  override end(): void {
    this.http2.end();
  }

  /** Ends the call in both directions immediately. */
  cancel(): void {
    this.fail(this.#errorOf({ code: statusCode.cancelled, details: "the call was cancelled" }));
  }

  override fail(error: unknown): void {
    if (isDefect(error)) reportDefect(reading, error);
    const details = messageOf(error);
    this.#finish(isFabricError(error) ? error : this.#errorOf({ code: statusCode.unavailable, details }));
  }

  protected override encode(message: Out): Uint8Array {
    const { method, messageMaxBytes, action } = this.#options;
    const bytes = method.requestSerialize(message);
    if (bytes.length <= messageMaxBytes) return bytes;
    const why = `the message has ${bytes.length} bytes, the maximum is ${messageMaxBytes}`;
    throw new FabricError("CONTROL_LIMIT", `${action}: ${why}; send less data per call`, {
      details: { limit: "messageMaxBytes", max: messageMaxBytes },
    });
  }

  protected override received(): void {
    this.#options.onData();
  }

  protected override decode(bytes: Buffer): In {
    try {
      return this.#options.method.responseDeserialize(bytes);
    } catch (error) {
      throw isFabricError(error)
        ? error
        : this.#errorOf({ code: statusCode.unavailable, details: messageOf(error) });
    }
  }

  /** Returns the error of a call that is over; undefined after complete messages and status OK. */
  protected override endError(): FabricError | undefined {
    if (this.#error) return this.#error;
    const { rstCode = constants.NGHTTP2_NO_ERROR } = this.http2;
    if (rstCode !== constants.NGHTTP2_NO_ERROR) {
      const code = statusOfReset.get(rstCode) ?? statusCode.unavailable;
      return this.#errorOf({ code, details: `the stream ended with code ${rstCode}` });
    }
    const status = fromHeaders(this.#headers);
    if (status) return status.code === statusCode.ok ? super.endError() : this.#errorOf(status);
    const httpStatus = this.#headers[":status"];
    const details =
      httpStatus === undefined
        ? "the call ended without a response"
        : `the call ended without a status, HTTP status ${httpStatus}`;
    return this.#errorOf({ code: statusCode.unavailable, details });
  }

  #finish(error: FabricError | undefined): void {
    if (this.isOver) return;
    this.isOver = true;
    this.#error = error;
    if (!this.http2.closed) this.http2.close(constants.NGHTTP2_CANCEL);
    if (!error) this.#reader?.ended();
    this.#reader?.gone(error);
  }

  #errorOf(status: CallStatus): FabricError {
    const { action, server } = this.#options;
    return fromServiceError(Object.assign(new Error(status.details), status), action, server);
  }
}
