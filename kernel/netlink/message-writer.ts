/**
 * Writes netlink messages into one buffer, so that a batch is one send(2). Fields are in the host's byte order.
 * That is little-endian on every machine on which Node runs Linux, except s390x; `openKernel` checks it. The
 * buffer grows up to `bufferMaxBytes`; batches are sent long before that.
 */
import { FabricError } from "../../base/errors/index.ts";

const startBytes = 64 * 1024;
/**
 * Buffer in which a batch is written.
 *
 * Far above the size of any valid message; limits the effect of oversized names.
 */
export const bufferMaxBytes = 1024 * 1024;

export class MessageWriter {
  #bytes = Buffer.alloc(startBytes);
  #length = 0;
  #messageAt = 0;

  get length(): number {
    return this.#length;
  }

  /** The messages written so far; valid until the next write. */
  get bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  reset(): void {
    this.#length = 0;
  }

  begin(type: number, flags: number, sequence: number): this {
    this.#messageAt = this.#length;
    return this.u32(0).u16(type).u16(flags).u32(sequence).u32(0);
  }

  /** Finishes the message that `begin` started. */
  end(): void {
    this.#bytes.writeUInt32LE(this.#length - this.#messageAt, this.#messageAt);
  }

  /** Discards the message that `begin` started. */
  drop(): void {
    this.#length = this.#messageAt;
  }

  /** Adds a flag to the last message. */
  flag(flags: number): void {
    const at = this.#messageAt + 6;
    this.#bytes.writeUInt16LE(this.#bytes.readUInt16LE(at) | flags, at);
  }

  u8(value: number): this {
    const at = this.#take(1);
    this.#bytes[at] = value;
    return this;
  }

  u16(value: number): this {
    const at = this.#take(2);
    this.#bytes.writeUInt16LE(value, at);
    return this;
  }

  u32(value: number): this {
    const at = this.#take(4);
    this.#bytes.writeUInt32LE(value >>> 0, at);
    return this;
  }

  zeros(count: number): this {
    const at = this.#take(count);
    // Mostly 0 to 3 bytes of padding, for which `fill` is slower.
    for (let i = 0; i < count; i++) this.#bytes[at + i] = 0;
    return this;
  }

  /** Writes an attribute: length, type, value, padding to four bytes. */
  attribute(type: number, value: Uint8Array): this {
    this.u16(4 + value.length).u16(type);
    const at = this.#take(value.length);
    this.#bytes.set(value, at);
    return this.zeros(-this.#length & 3);
  }

  attributeU8(type: number, value: number): this {
    return this.u16(5).u16(type).u8(value).zeros(3);
  }

  attributeU32(type: number, value: number): this {
    return this.u16(8).u16(type).u32(value);
  }

  /** Writes a port, which is in network byte order. */
  attributePort(type: number, port: number): this {
    return this.u16(6)
      .u16(type)
      .u8(port >> 8)
      .u8(port & 0xff)
      .zeros(2);
  }

  /** Writes text with a terminating zero byte. */
  attributeText(type: number, text: string): this {
    return this.attribute(type, Buffer.from(`${text}\0`));
  }

  /** Writes an attribute whose value is written by `write`. */
  nest(type: number, write: () => void): this {
    const at = this.#length;
    this.u16(0).u16(type);
    write();
    this.#bytes.writeUInt16LE(this.#length - at, at);
    return this;
  }

  /** Reserves `count` bytes; this may replace the buffer. */
  #take(count: number): number {
    const at = this.#length;
    if (at + count > this.#bytes.length) this.#grow(at + count);
    this.#length = at + count;
    return at;
  }

  #grow(needed: number): void {
    if (needed > bufferMaxBytes) {
      throw new FabricError(
        "KERNEL_BAD_MESSAGE",
        `write a netlink message of ${needed} bytes: the limit is ${bufferMaxBytes}; shorten its names`,
      );
    }
    const larger = Buffer.alloc(Math.max(needed, this.#bytes.length * 2));
    larger.set(this.#bytes);
    this.#bytes = larger;
  }
}
