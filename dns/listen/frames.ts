/**
 * Splits a TCP stream into messages, each preceded by its length in two bytes (RFC 1035 section 4.2.2). Buffers at most
 * one incomplete message and never more than `messageBytesMax` of it.
 */
export class FrameReader {
  readonly #messageBytesMax: number;
  #partial: Buffer = Buffer.alloc(0);

  constructor(messageBytesMax: number) {
    this.#messageBytesMax = messageBytesMax;
  }

  /** True between two messages. */
  get idle(): boolean {
    return this.#partial.length === 0;
  }

  /** Returns the messages that are complete; undefined when the peer announces one that is empty or too large. */
  push(chunk: Buffer): Buffer[] | undefined {
    let rest = this.#partial.length === 0 ? chunk : Buffer.concat([this.#partial, chunk]);
    const messages: Buffer[] = [];
    while (rest.length >= 2) {
      const length = rest.readUInt16BE(0);
      if (length === 0 || length > this.#messageBytesMax) return undefined;
      if (rest.length < 2 + length) break;
      messages.push(rest.subarray(2, 2 + length));
      rest = rest.subarray(2 + length);
    }
    this.#partial = rest;
    return messages;
  }
}

export function frame(message: Uint8Array): Buffer {
  const framed = Buffer.allocUnsafe(2 + message.length);
  framed.writeUInt16BE(message.length, 0);
  framed.set(message, 2);
  return framed;
}
