/**
 * Answers to reverse names, `4.3.2.1.in-addr.arpa` and nibbles below `ip6.arpa` (RFC 1035 section 3.5, RFC 3596 section
 * 2.5): the catalog's data about the address, and explicitly registered names. This server is authoritative for all
 * addresses in the fabric's pools. An unknown address outside them is treated as foreign.
 *
 * PTR gives the names. TXT gives the node and the zone of the address, to the clients that get a name from the catalog.
 */
import {
  type Cidr,
  cidrContains,
  cidrFirst,
  cidrPrefix,
  familyOf,
  type Ip,
  ipFromBytes,
  reverseName,
} from "../../base/addr/index.ts";
import { type CatalogReader, changeKey, placeOf, type ReverseTarget } from "../catalog/catalog-reader.ts";
import type { NamingScheme } from "../naming/naming-scheme.ts";
import { record, textStrings } from "../naming/records.ts";
import { answer, negative, type Resolution } from "../naming/resolution.ts";
import type { DnsRecord, Question } from "../wire/message.ts";
import { isPlainName } from "../wire/name.ts";
import { rcodes, typeNumbers } from "../wire/numbers.ts";
import { addressName, type NamingFacts, reverseNameOf } from "./reverse-name.ts";

export interface ReverseFacts extends NamingFacts {
  readonly catalog: CatalogReader;
  readonly namingSchemes: readonly NamingScheme[];
  readonly pools: readonly Cidr[];
  readonly ttlSeconds: number;
  readonly soa: (zone: string) => DnsRecord;
}

/** @param labels labels of the question's name, in lower case. Returns undefined when the name is foreign. */
export async function reverseAnswers(
  question: Question,
  labels: readonly string[],
  facts: ReverseFacts,
): Promise<Resolution | undefined> {
  const ip = parseReverseName(labels);
  if (ip === undefined) return undefined;
  const { catalog, containers, namingSchemes: schemes, pools, ttlSeconds, soa } = facts;
  const known = await catalog.reverse(ip);
  const reads = await Promise.all(schemes.flatMap((each) => each.pointers?.(labels, catalog) ?? []));
  const written = reads.filter(({ names }) => names.length > 0);
  const isAnswered = known.length > 0 || (written.length > 0 && question.type !== typeNumbers.TXT);
  const isNamed = known.some(({ kind }) => kind === "container");
  const isContainer = isNamed || (await containers?.isInUse(ip, isAnswered)) === true;
  const owners = isContainer && !isNamed ? await catalog.reverse(ip) : known;
  const targets =
    isContainer && owners.length === 0 ? [addressName(ip, facts)] : await namesOf(ip, owners, facts);
  const sources = [changeKey({ kind: "reverse", ip }), ...reads.flatMap((each) => each.dependsOn)];
  // The name of a container depends on the client, so it is never cached.
  const dependsOn = isContainer ? [] : sources;
  const names = new Set([...targets, ...written.flatMap((each) => each.names)]);
  const pool = pools.find((each) => cidrContains(each, ip));
  if (names.size === 0 && pool === undefined) return undefined;
  const zone = pool === undefined ? labels.slice(familyOf(ip) === 4 ? 1 : 16).join(".") : reverseZone(pool);
  if (names.size === 0) return negative(rcodes.NXDOMAIN, soa(zone), dependsOn);
  if (question.type === typeNumbers.TXT) {
    const { node, zone: nodeZone, network } = containers?.hostOf(ip) ?? {};
    // A service at the address of a machine does not reveal that machine.
    const isShown = network === undefined ? owners.some(({ kind }) => kind === "node") : targets.length > 0;
    // One record each, because BusyBox prints only the first string of a record, and Go joins them.
    const records = (node !== undefined && isShown ? [`node=${node}`, `zone=${nodeZone}`] : []).map((text) =>
      record(question.name, ttlSeconds, { kind: "TXT", texts: textStrings(text) }),
    );
    return { ...answer(records, soa(zone), []), anyOrder: false };
  }
  if (question.type !== typeNumbers.PTR && question.type !== typeNumbers.ANY) {
    return negative(rcodes.NOERROR, soa(zone), dependsOn);
  }
  const ttls = [...(targets.length > 0 ? [ttlSeconds] : []), ...written.map((each) => each.ttlSeconds)];
  const answers = [...names]
    .filter(isPlainName)
    .map((target) => record(question.name, Math.min(...ttls), { kind: "PTR", target }));
  // Most programs take the first name.
  return {
    ...answer(answers, soa(zone), dependsOn),
    anyOrder: !isContainer,
    ...(pool === undefined && { isOfMachine: true }),
  };
}

/**
 * A machine has one name, as in Consul. A container's name comes first, and its services follow only if they have no other instance,
 * whose name they would be too.
 */
async function namesOf(ip: Ip, owners: readonly ReverseTarget[], facts: ReverseFacts): Promise<string[]> {
  const inCatalog = ({ name, kind, datacenter }: ReverseTarget) =>
    `${name}.${kind}.${datacenter}.${facts.domain}`;
  const containers = owners.filter((owner) => owner.kind === "container");
  const holder = facts.containers?.hostOf(ip)?.node;
  // A lost node may still have a record of an address that has moved.
  const container = containers.find(({ node }) => node === holder) ?? containers[0];
  if (!container) {
    const nodes = owners.filter(({ kind }) => kind === "node").sort((a, b) => (a.name < b.name ? -1 : 1));
    const machine = nodes.find(({ name }) => name === holder) ?? nodes[0];
    return (machine ? [machine] : owners).map(inCatalog);
  }
  const { name, isForDocker } = await reverseNameOf(ip, container, facts);
  const names = [name];
  for (const owner of isForDocker ? [] : owners)
    if (owner.kind === "service" && (await isOnlyAt(ip, owner, facts.catalog))) names.push(inCatalog(owner));
  return names;
}

async function isOnlyAt(
  ip: Ip,
  { name, datacenter }: ReverseTarget,
  catalog: CatalogReader,
): Promise<boolean> {
  try {
    const places = (await catalog.service(name.toLowerCase(), datacenter))?.map(placeOf);
    return places?.every((place) => place.kind !== "host" && place.addresses.includes(ip)) ?? false;
  } catch {
    // The container's own name is a complete answer.
    return false;
  }
}

/** Returns the address of a reverse name; undefined for any other name and for partial addresses. */
export function parseReverseName(labels: readonly string[]): Ip | undefined {
  const zone = labels.slice(-2).join(".");
  const parts = labels.slice(0, -2).reverse();
  if (zone === "in-addr.arpa") {
    if (parts.length !== 4 || !parts.every((part) => /^(0|[1-9]\d{0,2})$/.test(part) && Number(part) < 256)) {
      return undefined;
    }
    return ipFromBytes(Uint8Array.from(parts, Number));
  }
  if (zone !== "ip6.arpa" || parts.length !== 32 || !parts.every((part) => /^[0-9a-f]$/.test(part)))
    return undefined;
  return ipFromBytes(Buffer.from(parts.join(""), "hex"));
}

/**
 * Returns the smallest reverse zone that contains the pool: `1.10.in-addr.arpa` for 10.1.0.0/16 and also for
 * 10.1.0.0/20.
 */
export function reverseZone(pool: Cidr): string {
  const first = cidrFirst(pool);
  const [bitsPerLabel, labelCount] = familyOf(first) === 4 ? [8, 4] : [4, 32];
  const kept = Math.floor(cidrPrefix(pool) / bitsPerLabel);
  return reverseName(first)
    .split(".")
    .slice(labelCount - kept)
    .join(".");
}
