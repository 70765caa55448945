/**
 * SkyDNS's naming scheme over the key/value store. A name returns all records at and below its key (`web.skydns.local`:
 * all instances of `web`). `*` and `any` match any single label, and groups separate the records of different answers.
 * The apex returns addresses from `apex.dns`, if there are any, and name servers from `ns.dns`, as in CoreDNS. A name
 * exists when a key is at or below it.
 *
 * Sources: SkyDNS's README, CoreDNS's etcd plugin.
 */
import { FabricError } from "../../base/errors/index.ts";
import { printable } from "../../base/files/index.ts";
import { changeKey } from "../catalog/catalog-reader.ts";
import type {
  NameMeaning,
  NamingCatalog,
  NamingQuestion,
  NamingScheme,
  Pointers,
} from "../naming/naming-scheme.ts";
import { addressAnswers, addressRecord, isAddressType, nsRecord, record } from "../naming/records.ts";
import { answer, found, negative, type Resolution } from "../naming/resolution.ts";
import type { DnsRecord } from "../wire/message.ts";
import { isPlainName, lowerName, nameFromLabels } from "../wire/name.ts";
import { rcodes, typeNumbers } from "../wire/numbers.ts";
import { mxTargets, nsTargets, smallestTtl, srvTargets, type Targets, textRecords } from "./sky-answers.ts";
import { keyMatches, skyDnsPath } from "./sky-path.ts";
import { oneGroup, parseSkyRecord, type SkyRecord, skyRecordFault } from "./sky-record.ts";

/** Maximum number of target names whose addresses are added to one answer. */
const targetsFollowedMax = 16;

interface Records {
  readonly records: readonly SkyRecord[];
  /** Only the records at the name itself. */
  readonly own: readonly SkyRecord[];
  readonly exists: boolean;
  readonly dependsOn: readonly string[];
}

export class SkyDnsNaming implements NamingScheme {
  readonly name = "skydns";
  readonly domain: string;
  readonly #domainLabels: readonly string[];

  constructor(domain: string) {
    this.domain = domain;
    this.#domainLabels = domain.split(".");
  }

  explain(labels: readonly string[]): NameMeaning {
    const { path, isWild } = skyDnsPath([...labels, ...this.#domainLabels]);
    return {
      kind: isWild ? "wildcard" : "subtree",
      parts: { path },
      ttlReason: "the lowest TTL of the records; a record without one counts as 300",
    };
  }

  async resolve(request: NamingQuestion): Promise<Resolution> {
    const { labels, question, soa } = request;
    if (labels.length === 0) return this.#resolveApex(request);
    const read = await this.#read(request, labels);
    if (!read.exists && labels.length === 1 && labels[0] === "ns") {
      return answer(addressAnswers(question, 0, request.nameservers), soa, []);
    }
    return this.#answer(request, read);
  }

  async pointers(labels: readonly string[], catalog: NamingCatalog): Promise<Pointers> {
    const { own, dependsOn } = await readRecords(catalog, labels);
    const names = own.flatMap(({ ip, host }) => (ip === undefined && isPlainName(host) ? [host] : []));
    return { names, ttlSeconds: own.length === 0 ? 0 : smallestTtl(own), dependsOn };
  }

  async #resolveApex(request: NamingQuestion): Promise<Resolution> {
    const { question, soa } = request;
    if (question.type === typeNumbers.SOA) return found([{ ...soa, name: question.name }], []);
    if (question.type === typeNumbers.NS) return this.#resolveNs(request);
    if (isAddressType(question.type)) {
      const special = await this.#read(request, ["apex", "dns"]);
      if (special.records.length > 0) return this.#answer(request, special);
      const all = await this.#answer(request, await this.#read(request, []));
      return { ...all, rcode: rcodes.NOERROR, dependsOn: [...special.dependsOn, ...all.dependsOn] };
    }
    return { ...(await this.#answer(request, await this.#read(request, []))), rcode: rcodes.NOERROR };
  }

  async #resolveNs(request: NamingQuestion): Promise<Resolution> {
    const { question, nameservers } = request;
    const { records, dependsOn } = await this.#read(request, ["ns", "dns"]);
    const { answers, additionals } = nsTargets(question, records);
    if (answers.length > 0) return found(answers, dependsOn, additionals);
    const target = `ns.${this.domain}`;
    const glue = nameservers.map((ip) => addressRecord(target, 0, ip));
    return found([nsRecord(question.name, 0, target)], dependsOn, glue);
  }

  async #answer(request: NamingQuestion, read: Records): Promise<Resolution> {
    const { question, soa } = request;
    const { records, exists, dependsOn } = read;
    if (!exists) return negative(rcodes.NXDOMAIN, soa, dependsOn);
    if (records.length === 0) return negative(rcodes.NOERROR, soa, dependsOn);
    switch (question.type) {
      case typeNumbers.A:
      case typeNumbers.AAAA:
      case typeNumbers.ANY:
        return this.#addresses(request, records, dependsOn);
      case typeNumbers.SRV:
        return withTargets(request, srvTargets(question, records), dependsOn);
      case typeNumbers.MX:
        if (!records.some(({ mail }) => mail)) return aliasOrNothing(request, read);
        return withTargets(request, mxTargets(question, records), dependsOn);
      case typeNumbers.TXT:
        if (records.every(({ text }) => text === "")) return aliasOrNothing(request, read);
        return answer(textRecords(question, records), soa, dependsOn);
      case typeNumbers.CNAME:
        return answer(aliasOf(request, records), soa, dependsOn);
      default:
        return aliasOrNothing(request, read);
    }
  }

  #addresses(
    request: NamingQuestion,
    records: readonly SkyRecord[],
    dependsOn: readonly string[],
  ): Resolution | Promise<Resolution> {
    const { question, soa } = request;
    const ips = records.flatMap(({ ip }) => (ip === undefined ? [] : [ip]));
    const alias = aliasOf(request, records);
    const target = alias[0]?.data;
    if (target?.kind === "CNAME") return request.follow(target.target, alias, dependsOn);
    return answer(addressAnswers(question, smallestTtl(records), ips), soa, dependsOn);
  }

  #read({ catalog, onIgnored }: NamingQuestion, labels: readonly string[]): Promise<Records> {
    return readRecords(catalog, [...labels, ...this.#domainLabels], onIgnored);
  }
}

/** @throws DNS_SUBTREE_TOO_LARGE */
async function readRecords(
  catalog: NamingCatalog,
  labels: readonly string[],
  onIgnored?: NamingQuestion["onIgnored"],
): Promise<Records> {
  const request = skyDnsPath(labels);
  const { values, complete } = await catalog.keys(request.path);
  if (!complete) {
    throw new FabricError(
      "DNS_SUBTREE_TOO_LARGE",
      `answer ${nameFromLabels(labels)}: too many keys below ${request.path}; query a longer name, or raise limits.skydns-keys on the servers`,
      { details: { path: request.path } },
    );
  }
  const matching = [...values].filter(([key]) => keyMatches(key, request));
  const records = matching.flatMap(([key, value]) => parseSkyRecord(key, value) ?? []);
  if (onIgnored)
    for (const [key, value] of matching) {
      const fault = skyRecordFault(key, value);
      if (fault) onIgnored(`key ${printable(key)} is ignored: ${fault}`);
    }
  const depth = request.parts.length;
  const own = records.filter(({ key }) => key.split("/").length === depth);
  const below = records.filter(({ key }) => key.split("/").length > depth);
  return {
    records: oneGroup(below.length > 0 && !request.isWild ? below : records),
    own,
    exists: matching.length > 0,
    dependsOn: [changeKey({ kind: "keys", path: request.path })],
  };
}

/** Returns one CNAME to a random host, but never to the name itself. A name that has an address is no alias. */
function aliasOf({ question, random }: NamingQuestion, records: readonly SkyRecord[]): DnsRecord[] {
  if (records.some(({ ip }) => ip !== undefined)) return [];
  const self = lowerName(question.name);
  const hosts = records.filter(({ host }) => isPlainName(host) && lowerName(host) !== self);
  const chosen = hosts[Math.floor(random() * hosts.length)];
  return chosen ? [record(question.name, smallestTtl(hosts), { kind: "CNAME", target: chosen.host })] : [];
}

/** An alias applies to every type that the name lacks (RFC 1034 section 3.6.2). The apex of a zone is never one. */
function aliasOrNothing(
  request: NamingQuestion,
  { records, dependsOn }: Records,
): Resolution | Promise<Resolution> {
  const alias = request.labels.length > 0 ? aliasOf(request, records) : [];
  const target = alias[0]?.data;
  if (target?.kind === "CNAME") return request.follow(target.target, alias, dependsOn);
  return negative(rcodes.NOERROR, request.soa, dependsOn);
}

/** Adds the addresses of targets in our own domains. */
async function withTargets(
  request: NamingQuestion,
  { answers, additionals, named }: Targets,
  dependsOn: readonly string[],
): Promise<Resolution> {
  // Both address types, and several targets, can lead through the same alias.
  const extra = new Map<string, DnsRecord>();
  const sources = [...dependsOn];
  let mayKeep = true;
  for (const name of named.slice(0, targetsFollowedMax)) {
    for (const type of [typeNumbers.A, typeNumbers.AAAA]) {
      const addresses = await request.lookup(name, type);
      for (const each of addresses?.answers ?? []) extra.set(JSON.stringify([each.name, each.data]), each);
      sources.push(...(addresses?.dependsOn ?? []));
      // An answer without dependencies was made for this client only.
      if (addresses && addresses.dependsOn.length === 0) mayKeep = false;
    }
  }
  return answer(answers, request.soa, mayKeep ? sources : [], [...additionals, ...extra.values()]);
}
