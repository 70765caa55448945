/**
 * Reads fields from an untrusted message. Invariant: no read goes beyond the message. A compression pointer points
 * before the name that contains it and before the previous pointer, so every chain ends. A name has at most 255 bytes,
 * so it costs at most 255 bytes of work and 127 jumps.
 */
import { type Ipv4, type Ipv6, ipFromBytes } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { escapeLabel, nameBytesMax } from "./name.ts";

export class Reader {
  readonly bytes: Uint8Array;
  offset: number;
  /** End of the readable data: the end of the message, or of the current record's data. */
  end: number;

  constructor(bytes: Uint8Array, offset = 0) {
    this.bytes = bytes;
    this.offset = offset;
    this.end = bytes.length;
  }

  u8(): number {
    return this.bytes[this.#advance(1)] ?? 0;
  }

  u16(): number {
    const at = this.#advance(2);
    return ((this.bytes[at] ?? 0) << 8) | (this.bytes[at + 1] ?? 0);
  }

  u32(): number {
    return this.u16() * 0x10000 + this.u16();
  }

  /** Returns a copy, so that a cached record does not keep its whole datagram in memory. */
  take(length: number): Uint8Array {
    const at = this.#advance(length);
    return new Uint8Array(this.bytes.subarray(at, at + length));
  }

  latin1(length: number): string {
    const at = this.#advance(length);
    let text = "";
    for (let i = at; i < at + length; i++) text += String.fromCharCode(this.bytes[i] ?? 0);
    return text;
  }

  ipv4(): Ipv4 {
    return ipFromBytes(this.take(4)) as Ipv4;
  }

  ipv6(): Ipv6 {
    return ipFromBytes(this.take(16)) as Ipv6;
  }

  /** Reads a name and follows its compression pointers (RFC 1035 section 4.1.4). */
  name(): string {
    const labels: string[] = [];
    let at = this.offset;
    let limit = this.end;
    let segmentStart = at;
    let jumped = false;
    let length = 1;
    for (;;) {
      if (at >= limit) throw this.malformed("a name runs past the end");
      const head = this.bytes[at] ?? 0;
      if (head === 0) break;
      if (head >= 0xc0) {
        if (at + 1 >= limit) throw this.malformed("a compression pointer runs past the end");
        const target = ((head & 0x3f) << 8) | (this.bytes[at + 1] ?? 0);
        if (target >= segmentStart) throw this.malformed("a compression pointer does not point back");
        if (!jumped) this.offset = at + 2;
        jumped = true;
        limit = segmentStart;
        segmentStart = target;
        at = target;
        continue;
      }
      if (head > 63) throw this.malformed("a label has a type that is not in use");
      if (at + 1 + head > limit) throw this.malformed("a label runs past the end");
      length += head + 1;
      if (length > nameBytesMax) throw this.malformed(`a name is longer than ${nameBytesMax} bytes`);
      let label = "";
      for (let i = at + 1; i <= at + head; i++) label += String.fromCharCode(this.bytes[i] ?? 0);
      labels.push(escapeLabel(label));
      at += head + 1;
    }
    if (!jumped) this.offset = at + 1;
    return labels.join(".");
  }

  malformed(why: string): FabricError {
    return new FabricError("DNS_MALFORMED", `read DNS message at byte ${this.offset}: ${why}`);
  }

  #advance(length: number): number {
    const at = this.offset;
    if (at + length > this.end) throw this.malformed("a field runs past the end");
    this.offset = at + length;
    return at;
  }
}
