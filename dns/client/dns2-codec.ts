/**
 * Encodes queries and decodes replies with the package dns2, so that `heddle dns` checks the server with a codec other
 * than the server's. The clients of dns2 are not used: its TCP client has no timeout and no IPv6, its UDP client does
 * not notice a closed port, and both default to a public server.
 */
import { Packet, type Resource } from "dns2";
import { decodeMessage } from "../wire/decode.ts";
import { type DnsRecord, emptyMessage, type Message } from "../wire/message.ts";
import { nameFromLabels, nameLabels } from "../wire/name.ts";
import type { Codec } from "./exchange.ts";

export const dns2Codec: Codec = { encode, decode };

function encode({ id, recursionDesired, questions, edns }: Message): Uint8Array {
  const packet = new Packet(new Packet.Header({ id, rd: recursionDesired ? 1 : 0 }));
  for (const question of questions) {
    const name = nameLabels(question.name).join(".");
    packet.questions.push(new Packet.Question(name, question.type, question.class));
  }
  if (edns) packet.additionals.push(Packet.Resource.EDNS([], { udpPayloadSize: edns.udpBytes }));
  return packet.toBuffer();
}

function decode(bytes: Uint8Array): Message {
  const { header, questions, answers, authorities, additionals, errors } = Packet.parse(Buffer.from(bytes));
  if (errors[0]) throw errors[0];
  const own = decodeMessage(bytes);
  if ([...own.answers, ...own.authorities, ...own.additionals].some(hasDotInLabel)) return own;
  return {
    ...emptyMessage,
    ...(own.edns && { edns: own.edns }),
    id: header.id,
    response: header.qr === 1,
    authoritative: header.aa === 1,
    truncated: header.tc === 1,
    recursionDesired: header.rd === 1,
    recursionAvailable: header.ra === 1,
    rcode: header.rcode,
    questions: questions.map(({ name, type, class: kind }) => ({ name: escaped(name), type, class: kind })),
    answers: answers.map(toRecord),
    authorities: authorities.map(toRecord),
    additionals: additionals.filter(({ type }) => type !== Packet.TYPE.EDNS).map(toRecord),
  };
}

/** dns2 loses the boundaries of such labels, which occur in DNS-SD names and in the mailbox of an SOA record. */
function hasDotInLabel({ name, data }: DnsRecord): boolean {
  return [name, ...Object.values(data)].some((field) => typeof field === "string" && field.includes("\\."));
}

function toRecord(resource: Resource): DnsRecord {
  const data = readers[Packet.typeName(resource.type)]?.(resource) ?? readOther(resource);
  return {
    name: escaped(resource.name),
    class: resource.class,
    ttlSeconds: resource.ttl,
    data: data as DnsRecord["data"],
  };
}

/** The types that Heddle serves itself, with their fields in the order of a zone file. */
const readers: Readonly<Record<string, (resource: Resource) => object>> = {
  A: ({ address }) => ({ kind: "A", address }),
  AAAA: ({ address }) => ({ kind: "AAAA", address }),
  NS: ({ ns }) => ({ kind: "NS", target: escaped(ns) }),
  CNAME: ({ domain }) => ({ kind: "CNAME", target: escaped(domain) }),
  PTR: ({ domain }) => ({ kind: "PTR", target: escaped(domain) }),
  MX: ({ priority, exchange }) => ({ kind: "MX", preference: priority, exchange: escaped(exchange) }),
  SRV: ({ priority, weight, port, target }) => ({
    kind: "SRV",
    priority,
    weight,
    port,
    target: escaped(target),
  }),
  TXT: ({ data = [] }) => ({
    kind: "TXT",
    texts: [data].flat().map((text) => Buffer.from(text).toString("latin1")),
  }),
  SOA: ({ primary, admin, serial, refresh, retry, expiration, minimum }) => ({
    kind: "SOA",
    primary: escaped(primary),
    mailbox: escaped(admin),
    serial,
    refreshSeconds: refresh,
    retrySeconds: retry,
    expireSeconds: expiration,
    minimumSeconds: minimum,
  }),
};

/** dns2 leaves most other types as bytes, such as NAPTR and DS; Heddle's table has their fields. */
function readOther(resource: Resource): object | undefined {
  const packet = new Packet();
  packet.answers.push(resource);
  return decodeMessage(packet.toBuffer()).answers[0]?.data;
}

/** Escapes control characters, which must not reach a terminal. */
function escaped(name = ""): string {
  return nameFromLabels(name.split("."));
}
