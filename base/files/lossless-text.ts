/**
 * Converts any bytes to a string and back without loss, for values and files of other programs, which need not be UTF-8.
 * A byte that is not part of a UTF-8 character becomes a lone surrogate from U+DC80 to U+DCFF. Valid text never has these.
 *
 * Source: PEP 383 (surrogateescape); RFC 3629 section 4.
 */
import { isUtf8 } from "node:buffer";

const escapeBase = 0xdc00;
/** With the `u` flag, the second half of a pair does not match. */
const escapes = /([\udc80-\udcff]+)/u;

export function losslessText(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString();
  let text = "";
  let from = 0;
  for (let at = 0; at < bytes.length;) {
    const byte = bytes.readUInt8(at);
    const length = byte < 0x80 ? 1 : byte < 0xe0 ? 2 : byte < 0xf0 ? 3 : 4;
    if (length === 1 || isUtf8(bytes.subarray(at, at + length))) at += length;
    else {
      text += bytes.toString("utf8", from, at) + String.fromCharCode(escapeBase + byte);
      from = ++at;
    }
  }
  return text + bytes.toString("utf8", from);
}

/** Encodes as UTF-8, and restores the bytes that `losslessText` escaped. */
export function losslessBytes(text: string): Buffer {
  if (text.isWellFormed()) return Buffer.from(text);
  // Latin-1 keeps the low byte of each code unit.
  return Buffer.concat(
    text.split(escapes).map((part, at) => Buffer.from(part, at % 2 === 0 ? "utf8" : "latin1")),
  );
}
