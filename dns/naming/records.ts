/** The records that answers of every naming scheme consist of. */
import { familyOf, type Ip, type Ipv4, type Ipv6 } from "../../base/addr/index.ts";
import type { DnsRecord, Question } from "../wire/message.ts";
import { classIn, typeNumbers } from "../wire/numbers.ts";
import type { Rdata } from "../wire/rdata-layout.ts";

const textBytesMax = 255;

export function record(name: string, ttlSeconds: number, data: Rdata): DnsRecord {
  return { name, class: classIn, ttlSeconds, data };
}

export function addressRecord(name: string, ttlSeconds: number, ip: Ip): DnsRecord {
  return familyOf(ip) === 4
    ? record(name, ttlSeconds, { kind: "A", address: ip as Ipv4 })
    : record(name, ttlSeconds, { kind: "AAAA", address: ip as Ipv6 });
}

/** Returns each address once. ANY returns only one family, since a subset is sufficient (RFC 8482 section 4.1). */
export function addressRecords(
  name: string,
  ttlSeconds: number,
  ips: Iterable<Ip>,
  type: number,
): DnsRecord[] {
  const unique = [...new Set(ips)];
  const ofFamily = (family: number) => unique.filter((ip) => familyOf(ip) === family);
  const four = type === typeNumbers.AAAA ? [] : ofFamily(4);
  const six = type === typeNumbers.AAAA || (type === typeNumbers.ANY && four.length === 0) ? ofFamily(6) : [];
  return [...four, ...six].map((ip) => addressRecord(name, ttlSeconds, ip));
}

/** Returns nothing for a type other than A, AAAA and ANY. */
export function addressAnswers(question: Question, ttlSeconds: number, ips: Iterable<Ip>): DnsRecord[] {
  return isAddressType(question.type) ? addressRecords(question.name, ttlSeconds, ips, question.type) : [];
}

export function isAddressType(type: number): boolean {
  return type === typeNumbers.A || type === typeNumbers.AAAA || type === typeNumbers.ANY;
}

/** Returns 8 or 32 hexadecimal digits in network order, the first label of an `addr` name. */
export function addressDigits(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex");
}

/** Splits a text into the strings of a TXT record. */
export function textStrings(utf8: string): string[] {
  const text = Buffer.from(utf8).toString("latin1");
  const parts: string[] = [];
  for (let at = 0; at < text.length || at === 0; at += textBytesMax)
    parts.push(text.slice(at, at + textBytesMax));
  return parts;
}

/** The records at the apex of a zone. */
export interface ZoneFacts {
  /** Name of the zone: a domain or a reverse zone. */
  readonly apex: string;
  /** Domain that contains the name of the name server. */
  readonly domain: string;
  /** Wall-clock second of the catalog's last change, so it rises exactly when the zone may have changed. */
  readonly serial: number;
  readonly negativeSeconds: number;
}

export function soaRecord({ apex, domain, serial, negativeSeconds }: ZoneFacts): DnsRecord {
  return record(apex, negativeSeconds, {
    kind: "SOA",
    primary: `ns.${domain}`,
    mailbox: `hostmaster.${domain}`,
    serial,
    refreshSeconds: 3600,
    retrySeconds: 600,
    expireSeconds: 86_400,
    minimumSeconds: negativeSeconds,
  });
}

export function nsRecord(owner: string, ttlSeconds: number, target: string): DnsRecord {
  return record(owner, ttlSeconds, { kind: "NS", target });
}
