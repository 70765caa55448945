/**
 * gRPC messages in a byte stream: one byte for compression, four for the length, then the message. Compression is never
 * requested, so a compressed message is an error.
 *
 * Nearly every chunk is one whole message. The reader then keeps nothing of it, because with thousands of connections
 * such buffers would outlive V8's young generation.
 *
 * Source: gRPC over HTTP/2, "Length-Prefixed-Message".
 */
import { FabricError } from "../errors/index.ts";

const headerBytes = 5;

export function encodeFrame(message: Uint8Array): Buffer {
  const frame = allocateFrame(message.length);
  frame.set(message, headerBytes);
  return frame;
}

/** The caller must fill the last `messageBytes` of the frame, which are not cleared. */
export function allocateFrame(messageBytes: number): Buffer {
  const frame = Buffer.allocUnsafe(headerBytes + messageBytes);
  frame[0] = 0;
  frame.writeUInt32BE(messageBytes, 1);
  return frame;
}

/** Splits chunks into messages. An incomplete message is kept as received chunks and copied once. */
export class FrameReader {
  readonly #messageMaxBytes: number;
  #parts: Buffer[] = [];
  #bytes = 0;
  #neededBytes = headerBytes;

  constructor(messageMaxBytes: number) {
    this.#messageMaxBytes = messageMaxBytes;
  }

  /** @throws CONTROL_LIMIT, CONTROL_PROTOCOL */
  read(chunk: Buffer): readonly Buffer[] {
    const bytes = this.#joined(chunk);
    if (!bytes) return [];
    const messages: Buffer[] = [];
    let at = 0;
    for (;;) {
      const leftBytes = bytes.length - at;
      this.#neededBytes = leftBytes < headerBytes ? headerBytes : headerBytes + this.#lengthAt(bytes, at);
      if (leftBytes < this.#neededBytes) break;
      messages.push(bytes.subarray(at + headerBytes, at + this.#neededBytes));
      at += this.#neededBytes;
    }
    if (at < bytes.length) this.#parts = [bytes.subarray(at)];
    this.#bytes = bytes.length - at;
    return messages;
  }

  /** Returns the error of a stream that ends here; undefined after a complete message. */
  endError(): FabricError | undefined {
    if (this.#bytes === 0) return undefined;
    return new FabricError(
      "CONTROL_PROTOCOL",
      "read a message: the stream ended within the message; try again",
    );
  }

  /** Joins the kept chunks with this one; returns undefined while the message is incomplete. */
  #joined(chunk: Buffer): Buffer | undefined {
    if (this.#bytes === 0) return chunk;
    this.#parts.push(chunk);
    this.#bytes += chunk.length;
    if (this.#bytes < this.#neededBytes) return undefined;
    const bytes = Buffer.concat(this.#parts);
    this.#parts = [];
    return bytes;
  }

  #lengthAt(bytes: Buffer, at: number): number {
    if (bytes[at] !== 0) {
      throw new FabricError(
        "CONTROL_PROTOCOL",
        "read a message: the message is compressed; install the same release on agent and server",
      );
    }
    const length = bytes.readUInt32BE(at + 1);
    if (length <= this.#messageMaxBytes) return length;
    throw new FabricError(
      "CONTROL_LIMIT",
      `read a message: the message has ${length} bytes, the maximum is ${this.#messageMaxBytes}; request less data per call`,
      { details: { limit: "messageMaxBytes", max: this.#messageMaxBytes } },
    );
  }
}
