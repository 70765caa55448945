/**
 * Rules for replies: the queries that are refused before any lookup, the flags that are copied, and the maximum size
 * (RFC 1035 section 4.1.1, RFC 6891 section 6.2.3, RFC 4035 section 3.1.6).
 */

import {
  type DnsRecord,
  type EdnsOption,
  emptyMessage,
  type Message,
  messageBytesMax,
  type Question,
} from "../wire/message.ts";
import {
  classIn,
  cookieOption,
  extendedErrorOption,
  keepaliveOption,
  opcodeQuery,
  rcodes,
  typeNumbers,
} from "../wire/numbers.ts";
import { isCookieLength } from "./cookie.ts";

/** Limit without EDNS (RFC 1035 section 4.2.1). */
export const plainUdpBytesMax = 512;

export type Transport = "udp" | "tcp" | "tls";

export interface ReplyFacts {
  /** RA flag: this server forwards for some clients. */
  readonly recursionAvailable: boolean;
  /** Largest UDP message that this server sends, and that it advertises. */
  readonly udpBytesMax: number;
}

/** An extended error that explains a reply (RFC 8914). */
export interface ExtendedError {
  readonly code: number;
  readonly text: string;
}

/** Builds a reply without records. It contains OPT, with these options, only if the query did. */
export function replyTo(
  query: Message,
  facts: ReplyFacts,
  rcode: number,
  options: readonly EdnsOption[] = [],
): Message {
  const { id, opcode, recursionDesired, checkingDisabled, questions, edns } = query;
  const { recursionAvailable, udpBytesMax: udpBytes } = facts;
  return {
    ...emptyMessage,
    id,
    response: true,
    opcode,
    recursionDesired,
    recursionAvailable,
    checkingDisabled,
    rcode: edns ? rcode : rcode & 15,
    questions,
    ...(edns && { edns: { udpBytes, version: 0, dnssecOk: edns.dnssecOk, options } }),
  };
}

/** Adds extended errors to the reply if the client supports EDNS. */
export function withExtendedErrors(reply: Message, errors: readonly ExtendedError[]): Message {
  if (!reply.edns || errors.length === 0) return reply;
  const more = errors.map(extendedError);
  return { ...reply, edns: { ...reply.edns, options: [...reply.edns.options, ...more] } };
}

export function extendedError({ code, text }: ExtendedError): EdnsOption {
  const data = Buffer.alloc(2 + Buffer.byteLength(text));
  data.writeUInt16BE(code, 0);
  data.write(text, 2, "utf8");
  return { code: extendedErrorOption, data };
}

/** Limits the TTL of all records. */
export function withTtlMax(reply: Message, ttlSecondsMax: number): Message {
  const capped = (records: readonly DnsRecord[]) =>
    records.map((each) => ({ ...each, ttlSeconds: Math.min(each.ttlSeconds, ttlSecondsMax) }));
  const { answers, authorities, additionals } = reply;
  return {
    ...reply,
    answers: capped(answers),
    authorities: capped(authorities),
    additionals: capped(additionals),
  };
}

export function replyBytesMax(query: Message, transport: Transport, facts: ReplyFacts): number {
  if (transport !== "udp") return messageBytesMax;
  if (!query.edns) return plainUdpBytesMax;
  return Math.max(plainUdpBytesMax, Math.min(query.edns.udpBytes, facts.udpBytesMax));
}

/** Returns the response code for a query that is refused without a lookup; undefined if the query is valid. */
export function refusal(query: Message, transport: Transport): number | undefined {
  if (query.opcode !== opcodeQuery) return rcodes.NOTIMP;
  if (query.edns && query.edns.version > 0) return rcodes.BADVERS;
  const cookie = firstOption(query, cookieOption);
  if (cookie && !isCookieLength(cookie.data.length)) return rcodes.FORMERR;
  const keepalive = firstOption(query, keepaliveOption);
  if (transport !== "udp" && keepalive && keepalive.data.length > 0) return rcodes.FORMERR;
  const question = soleQuestion(query);
  // RFC 7873 section 5.4: a query without a question only requests a cookie.
  if (!question) return cookie && query.questions.length === 0 ? rcodes.NOERROR : rcodes.FORMERR;
  if (question.class !== classIn) return rcodes.REFUSED;
  if (question.type === typeNumbers.AXFR || question.type === typeNumbers.IXFR) return rcodes.NOTIMP;
  if (question.type === typeNumbers.OPT) return rcodes.FORMERR;
  return undefined;
}

export function soleQuestion(query: Message): Question | undefined {
  return query.questions.length === 1 ? query.questions[0] : undefined;
}

/** Returns the first option with this code; later ones are ignored (RFC 7873 section 5.2). */
export function firstOption(message: Message, code: number): EdnsOption | undefined {
  return message.edns?.options.find((option) => option.code === code);
}
