/**
 * A cached response: the bytes shared by all replies to one question. A reply consists of the query's id and question
 * (in its own case), the copied RD and CD bits, the records, and OPT if the query had one. Several answers (A, AAAA or
 * SRV) are rotated by a random number of positions. Their records may have different lengths, and names of additional
 * records may point into them. `turn` therefore contains the start of each answer and the pointers to change.
 */
import { fixedOrder } from "../serve/order.ts";
import { decodeMessage } from "../wire/decode.ts";
import { encodeMessage } from "../wire/encode.ts";
import { type DnsRecord, headerBytes, type Message } from "../wire/message.ts";
import { findRotation } from "./rotation.ts";

export interface CachedResponse {
  /** Flag bytes 2 and 3 without RD and CD, three counts without OPT, then all records. */
  readonly body: Uint8Array;
  /** Number of answers to rotate; 0: none. */
  readonly rotateCount: number;
  /** How to rotate the answers (rotation.ts); empty if there are none to rotate. */
  readonly turn: Uint8Array;
}

/** Size of the flags and three counts. */
export const bodyHeaderBytes = 8;
/** TC in the first byte of the body: even the largest reply does not contain all answers. */
export const truncatedBit = 0x02;
/** An OPT record without options. */
export const optBytes = 11;

const noTurn = new Uint8Array(0);

/** Returns the question in lower case, which is the key of the table. */
export function questionKey(message: Message): Uint8Array {
  const question = encodeMessage({ ...message, answers: [], authorities: [], additionals: [] });
  const end = question.length - (message.edns ? ednsBytes(message) : 0);
  const key = new Uint8Array(question.subarray(headerBytes, end));
  for (const [i, byte] of key.entries()) if (byte >= 0x41 && byte <= 0x5a) key[i] = byte + 0x20;
  return key;
}

/**
 * Returns undefined if the reply cannot be cached. If no client can receive all of it, the result contains what the
 * largest reply does.
 * @param bytesMax maximum size of a reply
 */
export function cachedResponse(reply: Message, bytesMax: number): CachedResponse | undefined {
  const { edns: _edns, ...plain } = { ...reply, recursionDesired: false, checkingDisabled: false };
  const part = partWithin(plain, bytesMax);
  const count = part.answers.length;
  const bytes = encodeMessage(part);
  const questionEnd = encodeMessage({ ...part, answers: [], authorities: [], additionals: [] }).length;
  const turn = count > 1 ? findRotation(part, bytes, questionEnd) : noTurn;
  if (!turn) return undefined;
  const body = new Uint8Array(bodyHeaderBytes + bytes.length - questionEnd);
  body.set(bytes.subarray(2, 4), 0);
  body.set(bytes.subarray(6, headerBytes), 2);
  body.set(bytes.subarray(questionEnd), bodyHeaderBytes);
  return { body, rotateCount: count > 1 ? count : 0, turn };
}

function partWithin(reply: Message, bytesMax: number): Message {
  if (encodeMessage(reply).length <= bytesMax) return reply;
  const ordered = fixedOrder(reply.answers).map((i) => reply.answers[i] as DnsRecord);
  const fitting = decodeMessage(encodeMessage({ ...reply, answers: ordered }, bytesMax));
  if (!fitting.truncated)
    return { ...reply, additionals: reply.additionals.slice(0, fitting.additionals.length) };
  const answers = ordered.slice(0, fitting.answers.length);
  return { ...reply, answers, authorities: [], additionals: [], truncated: true };
}

function ednsBytes(message: Message): number {
  return message.edns ? message.edns.options.reduce((sum, { data }) => sum + 4 + data.length, optBytes) : 0;
}
