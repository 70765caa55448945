/**
 * One end of a gRPC call: messages in both directions on an HTTP/2 stream. Agents and servers use the same code for
 * frames and flow control; the subclasses `ClientCall` and `ServerCall` add how each end starts and ends a call.
 *
 * A server holds ten thousand of these, so an object holds only the stream: no emitter, no queue and no closure per
 * message.
 *
 * Always holds: `gone` is called exactly once, as the last callback. A message that cannot be read ends the call with
 * that error.
 *
 * Source: gRPC over HTTP/2.
 */
import type { Http2Stream } from "node:http2";
import type { FabricError } from "../../base/errors/index.ts";
import { encodeFrame, FrameReader } from "../../base/grpc/index.ts";

/** Path and codecs of a method, under the names that grpc-js uses. */
export interface Method<Request, Reply> {
  readonly path: string;
  readonly requestSerialize: (message: Request) => Buffer;
  readonly requestDeserialize: (bytes: Buffer) => Request;
  readonly responseSerialize: (message: Reply) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => Reply;
}

export interface MessageReader<In> {
  message(message: In): void;
  /** The other end has sent its last message. */
  ended(): void;
  /** The call is over. A client gets the error, unless the server ended the call with status OK. */
  gone(error?: FabricError): void;
}

export abstract class MessageStream<In, Out, Stream extends Http2Stream = Http2Stream> {
  protected readonly http2: Stream;
  /** No message is passed on, and none is sent, after this end has finished the call. */
  protected isOver = false;
  readonly #frames: FrameReader;
  #over: AbortController | undefined;

  constructor(http2: Stream, messageMaxBytes: number) {
    this.http2 = http2;
    this.#frames = new FrameReader(messageMaxBytes);
    // Node emits `close` after every error, and the call ends there.
    http2.on("error", ignored);
  }

  /** Aborts when the call is over. */
  get signal(): AbortSignal {
    if (!this.#over) {
      const over = new AbortController();
      this.#over = over;
      if (this.http2.closed) over.abort();
      else this.http2.once("close", () => over.abort());
    }
    return this.#over.signal;
  }

  /** True while written messages wait for the other end to read. */
  get isCongested(): boolean {
    return this.http2.writableNeedDrain;
  }

  /** Passes messages to the reader as they arrive. Use either this or `messages`. */
  read(reader: MessageReader<In>): void {
    const { http2 } = this;
    http2.on("data", (chunk: Buffer) => {
      try {
        for (const message of this.#messagesIn(chunk)) if (!this.isOver) reader.message(message);
      } catch (error) {
        this.fail(error);
      }
    });
    http2.on("end", () => {
      if (http2.aborted || this.isOver) return;
      const error = this.endError();
      if (error) this.fail(error);
      else reader.ended();
    });
    http2.on("close", () => reader.gone());
  }

  /**
   * Yields messages on demand, with backpressure to the other end.
   * @throws when the call ends with an error or a message cannot be read
   */
  async *messages(): AsyncGenerator<In, void> {
    const { http2 } = this;
    try {
      for await (const chunk of http2.iterator({ destroyOnReturn: false })) {
        try {
          yield* this.#messagesIn(chunk as Buffer);
        } catch (error) {
          this.fail(error);
          throw error;
        }
      }
    } finally {
      // A reset would discard the status of a finished call.
      if (this.isOver) http2.resume();
      else if (!http2.readableEnded) http2.destroy(new Error("the reader stopped"));
    }
    const error = this.endError();
    if (error) throw error;
  }

  /** `taken` is called when the transport has accepted the message. */
  write(message: Out, taken?: () => void): void {
    this.writeFrame(encodeFrame(this.encode(message)), taken);
  }

  /** For a reply to what is read: while the other end does not read replies, nothing more is read from it. */
  writeBeforeReading(frame: Uint8Array): void {
    const { http2 } = this;
    this.writeFrame(frame);
    if (!this.isCongested || http2.isPaused()) return;
    http2.pause();
    http2.once("drain", () => http2.resume());
  }

  /** Resolves when the transport has accepted the message, or the call is over. */
  written(message: Out): Promise<void> {
    const { signal } = this;
    if (signal.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      const done = () => {
        signal.removeEventListener("abort", done);
        resolve();
      };
      signal.addEventListener("abort", done);
      this.write(message, done);
    });
  }

  /** Writes a message with its header, which many streams may share. */
  abstract writeFrame(frame: Uint8Array, taken?: () => void): void;

  /** Sends no more messages. */
  abstract end(): void;

  /** Ends the call with an error. */
  abstract fail(error: unknown): void;

  protected abstract encode(message: Out): Uint8Array;

  /** @throws the reason why a message is refused */
  protected abstract decode(bytes: Buffer): In;

  /** Returns the error of a call whose other end has sent everything. */
  protected endError(): FabricError | undefined {
    return this.#frames.endError();
  }

  /** Called for each piece of data, before its messages. */
  protected received(): void {}

  *#messagesIn(chunk: Buffer): Generator<In, void> {
    this.received();
    for (const bytes of this.#frames.read(chunk)) yield this.decode(bytes);
  }
}

function ignored(): void {}
