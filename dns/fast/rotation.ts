/**
 * Rotation data of a cached response, as 16-bit numbers that count from the first byte of the first record:
 *
 *   the start of each answer, and the end of the last one                    rotateCount + 1 numbers
 *   the answers in their fixed order, which selects those of a small reply   rotateCount numbers
 *   for each pointer from an additional record's name into the answers: its position, the number of answers that
 *   contain the name, and the position in each of them, in ascending order
 *
 * If several answers contain the same name, the encoder points to the one that it wrote first. After a rotation, the
 * pointer therefore moves to the first of them in the new order. A rotated reply is thus identical, byte for byte, to
 * the encoded rotated message (`encodeMessage`).
 */
import { fixedOrder } from "../serve/order.ts";
import type { Message } from "../wire/message.ts";

const pointerBits = 0xc000;
const pointerMax = 0x3fff;
const fixedRecordBytes = 10;
const srvTargetAt = 6;

/** Returns undefined if the answers cannot be rotated. @param bytes the reply without OPT */
export function findRotation(reply: Message, bytes: Uint8Array, questionEnd: number): Uint8Array | undefined {
  const kinds = new Set(reply.answers.map(({ data }) => data.kind));
  const [kind] = kinds;
  const rotates = kinds.size === 1 && (kind === "A" || kind === "AAAA" || kind === "SRV");
  const hasPlainAdditionals = reply.additionals.every(
    ({ data }) => data.kind === "A" || data.kind === "AAAA",
  );
  if (!rotates || !hasPlainAdditionals || reply.authorities.length > 0 || bytes.length > pointerMax)
    return undefined;

  const numbers: number[] = [];
  const namesAt = new Map<string, number[]>();
  let at = questionEnd;
  for (let i = 0; i < reply.answers.length; i++) {
    numbers.push(at - questionEnd);
    const owner = skipName(bytes, at);
    if (owner.pointer >= questionEnd) return undefined;
    const data = owner.end + fixedRecordBytes;
    const end = data + u16(bytes, data - 2);
    if (kind === "SRV") noteSuffixes(bytes, data + srvTargetAt, end, questionEnd, namesAt);
    at = end;
  }
  const answersEnd = at;
  numbers.push(answersEnd - questionEnd, ...fixedOrder(reply.answers));
  for (let i = 0; i < reply.additionals.length; i++) {
    const { pointer, end } = skipName(bytes, at);
    if (pointer >= questionEnd && pointer < answersEnd) {
      const places = namesAt.get(suffixText(bytes, pointer));
      if (!places) return undefined;
      numbers.push(end - 2 - questionEnd, places.length, ...places);
    }
    at = nextRecord(bytes, at);
  }
  const turn = Buffer.alloc(numbers.length * 2);
  for (const [i, number] of numbers.entries()) turn.writeUInt16BE(number, i * 2);
  return new Uint8Array(turn);
}

/** Copies the first `recordBytes`, rotated so that answer `first` comes first, and adjusts the pointers. */
export function writeRotated(
  from: Uint8Array,
  recordsAt: number,
  recordBytes: number,
  turnAt: number,
  turnBytes: number,
  rotateCount: number,
  first: number,
  out: Uint8Array,
  outAt: number,
  questionEnd: number,
): void {
  const cut = u16(from, turnAt + first * 2);
  const answersEnd = u16(from, turnAt + rotateCount * 2);
  copy(from, recordsAt + cut, answersEnd - cut, out, outAt);
  copy(from, recordsAt, cut, out, outAt + answersEnd - cut);
  copy(from, recordsAt + answersEnd, recordBytes - answersEnd, out, outAt + answersEnd);
  let at = turnAt + rotateCount * 4 + 2;
  const end = turnAt + turnBytes;
  while (at < end) {
    const pointerAt = outAt + u16(from, at);
    if (pointerAt >= outAt + recordBytes) return;
    const places = u16(from, at + 2);
    let place = u16(from, at + 4);
    for (let i = 0; i < places; i++) {
      const next = u16(from, at + 4 + i * 2);
      if (next < cut) continue;
      place = next;
      break;
    }
    const moved = place >= cut ? place - cut : place + answersEnd - cut;
    const pointer = pointerBits | (questionEnd + moved);
    out[pointerAt] = pointer >> 8;
    out[pointerAt + 1] = pointer;
    at += 4 + places * 2;
  }
}

/** For most replies, a loop is faster than a call into the runtime. */
export function copy(from: Uint8Array, at: number, length: number, to: Uint8Array, toAt: number): void {
  if (length > 160) to.set(from.subarray(at, at + length), toAt);
  else for (let i = 0; i < length; i++) to[toAt + i] = from[at + i] as number;
}

/** Returns the end of the record that begins at this position. */
export function nextRecord(bytes: Uint8Array, at: number): number {
  const data = skipName(bytes, at).end + fixedRecordBytes;
  return data + u16(bytes, data - 2);
}

/** Returns the end of a name that we encoded, and the target of its pointer; -1 if it has none. */
function skipName(bytes: Uint8Array, at: number): { readonly end: number; readonly pointer: number } {
  for (;;) {
    const head = bytes[at] as number;
    if (head === 0) return { end: at + 1, pointer: -1 };
    if (head >= 0xc0) return { end: at + 2, pointer: u16(bytes, at) & pointerMax };
    at += head + 1;
  }
}

/** Records the position of each suffix of an uncompressed name, by its text. */
function noteSuffixes(
  bytes: Uint8Array,
  from: number,
  end: number,
  questionEnd: number,
  namesAt: Map<string, number[]>,
): void {
  for (let at = from; at < end - 1; at += (bytes[at] as number) + 1) {
    const text = Buffer.from(bytes.subarray(at, end)).toString("latin1");
    const places = namesAt.get(text);
    if (places) places.push(at - questionEnd);
    else namesAt.set(text, [at - questionEnd]);
  }
}

function suffixText(bytes: Uint8Array, at: number): string {
  return Buffer.from(bytes.subarray(at, skipName(bytes, at).end)).toString("latin1");
}

export function u16(bytes: Uint8Array, at: number): number {
  return ((bytes[at] as number) << 8) | (bytes[at + 1] as number);
}
