/**
 * One end of a link that carries batches of HTTP requests (http-batch.ts) directly on TLS. It uses the port for agents, where
 * ALPN tells it from gRPC. The frames are those of the call `HttpBatches`.
 *
 * A batch without heads is a probe. Its body is the link's name, and the server sends it back.
 */
import type { Socket } from "node:net";
import { guardEvents, isDefect, reportDefect } from "../base/defects/index.ts";
import { controlService } from "./control-service.ts";
import { assertOwnNode, type Caller } from "./grpc/caller.ts";
import { type MessageReader, MessageStream } from "./grpc/message-stream.ts";
import { encodeBatchFrame } from "./http-batch-codec.ts";
import type { HttpBatch } from "./proto/gen/fabric_pb.ts";

const reading = "read forwarded requests";

/** An agent closes a link that it has not used for this time. That is below the usual idle timeouts of load balancers. */
export const linkUnusedMs = 20_000;

export interface LinkOptions {
  /** On a server: the agent, which every batch must name. */
  readonly caller?: Caller;
  onProbe?(name: string): void;
  /** Called for each piece of data, before its messages. */
  onData?(): void;
}

export class BatchLink extends MessageStream<HttpBatch, HttpBatch, Socket> {
  readonly #options: LinkOptions;

  constructor(socket: Socket, messageMaxBytes: number, options: LinkOptions) {
    super(guardEvents(reading, socket), messageMaxBytes);
    this.#options = options;
  }

  override read(reader: MessageReader<HttpBatch>): void {
    super.read({
      message: (batch) =>
        batch.heads === ""
          ? this.#options.onProbe?.(Buffer.from(batch.bodies).toString())
          : reader.message(batch),
      ended: () => this.end(),
      gone: () => reader.gone(),
    });
  }

  probe(name: string): void {
    this.writeBeforeReading(encodeBatchFrame("", "", [name], Buffer.byteLength(name)));
  }

  override writeFrame(frame: Uint8Array): void {
    if (this.stream.writable) this.stream.write(frame);
  }

  override end(): void {
    this.isOver = true;
    this.stream.destroy();
  }

  cancel(): void {
    this.end();
  }

  override fail(error: unknown): void {
    if (isDefect(error)) reportDefect(reading, error);
    this.end();
  }

  protected override encode(batch: HttpBatch): Uint8Array {
    return controlService.httpBatches.requestSerialize(batch);
  }

  protected override decode(bytes: Buffer): HttpBatch {
    const batch = controlService.httpBatches.requestDeserialize(bytes);
    const { caller } = this.#options;
    if (caller && batch.heads !== "") assertOwnNode(caller, batch);
    return batch;
  }

  protected override received(): void {
    this.#options.onData?.();
  }
}
