/**
 * The order of answers. Clients use the first one, so the answers are shuffled. When not all fit, the reply always
 * contains the same subset (the first ones in a fixed order), which is then shuffled. Otherwise, clients that maintain
 * a list, such as HAProxy, would see servers appear and disappear.
 */
import { compareText } from "../../base/text/index.ts";
import { shuffled } from "../shuffled.ts";
import { encodeMessage } from "../wire/encode.ts";
import type { DnsRecord, Message } from "../wire/message.ts";

const flagsAt = 2;
const truncatedBit = 0x02;

function isTruncated(bytes: Uint8Array): boolean {
  return ((bytes[flagsAt] ?? 0) & truncatedBit) !== 0;
}

/**
 * Encodes the message within the limit, with the answers in random order. Any answer may be left out, so all must be
 * equivalent.
 */
export function encodeShuffled(message: Message, maxBytes: number, random: () => number): Uint8Array {
  const fullReply = encodeMessage({ ...message, answers: shuffled(message.answers, random) }, maxBytes);
  if (!isTruncated(fullReply)) return fullReply;
  const ordered = fixedOrder(message.answers).map((i) => message.answers[i] as DnsRecord);
  const fitting = answerCount(encodeMessage({ ...message, answers: ordered }, maxBytes));
  const part = { ...message, answers: shuffled(ordered.slice(0, fitting), random) };
  return encodeMessage({ ...part, authorities: [], additionals: [], truncated: true }, maxBytes);
}

/**
 * Returns the indexes of the answers in an order that does not depend on the input order; the last one is left out
 * first.
 */
export function fixedOrder(answers: readonly DnsRecord[]): number[] {
  const keys = answers.map(sortKey);
  return [...keys.keys()].sort((a, b) => compareText(keys[a] ?? "", keys[b] ?? ""));
}

function answerCount(bytes: Uint8Array): number {
  return ((bytes[6] ?? 0) << 8) | (bytes[7] ?? 0);
}

function sortKey(record: DnsRecord): string {
  return JSON.stringify(record.data);
}
