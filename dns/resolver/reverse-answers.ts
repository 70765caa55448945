/**
 * Answers to reverse names, `4.3.2.1.in-addr.arpa` and nibbles below `ip6.arpa` (RFC 1035 section 3.5, RFC 3596 section
 * 2.5): the catalog's data about the address, and explicitly registered names. This server is authoritative for all
 * addresses in the fabric's pools. An unknown address outside them is treated as foreign.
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
import { type CatalogReader, changeKey, type ReverseTarget } from "../catalog/catalog-reader.ts";
import type { NamingScheme } from "../naming/naming-scheme.ts";
import { record } from "../naming/records.ts";
import { answer, negative, type Resolution } from "../naming/resolution.ts";
import type { DnsRecord, Question } from "../wire/message.ts";
import { isPlainName } from "../wire/name.ts";
import { rcodes, typeNumbers } from "../wire/numbers.ts";
import { type DockerClient, nameInDocker } from "./neighbours.ts";

export interface ReverseFacts {
  readonly catalog: CatalogReader;
  readonly dockerClient: DockerClient | undefined;
  readonly namingSchemes: readonly NamingScheme[];
  readonly pools: readonly Cidr[];
  /** Domain for the names of catalog entries. */
  readonly domain: string;
  readonly ttlSeconds: number;
  readonly soa: (zone: string) => DnsRecord;
}

/** @param labels labels of the question's name, in lower case. Returns undefined when the name is foreign. */
export async function reverseAnswers(
  question: Question,
  labels: readonly string[],
  { catalog, dockerClient, namingSchemes: schemes, pools, domain, ttlSeconds, soa }: ReverseFacts,
): Promise<Resolution | undefined> {
  const ip = parseReverseName(labels);
  if (ip === undefined) return undefined;
  const owners = await catalog.reverse(ip);
  const containers = owners.filter(({ kind }) => kind === "container");
  const inDocker = containers.flatMap(({ name }) => nameInDocker(dockerClient, name) ?? []);
  const targets = inDocker.length > 0 ? inDocker : owners.map((target) => targetName(target, domain));
  const reads = await Promise.all(schemes.flatMap((each) => each.pointers?.(labels, catalog) ?? []));
  const written = reads.filter(({ names }) => names.length > 0);
  const sources = [changeKey({ kind: "reverse", ip }), ...reads.flatMap((each) => each.dependsOn)];
  // The name of a container depends on the client, so it is never cached.
  const dependsOn = containers.length > 0 ? [] : sources;
  const names = new Set([...targets, ...written.flatMap((each) => each.names)]);
  const pool = pools.find((each) => cidrContains(each, ip));
  if (names.size === 0 && pool === undefined) return undefined;
  const zone = pool === undefined ? labels.slice(familyOf(ip) === 4 ? 1 : 16).join(".") : reverseZone(pool);
  if (names.size === 0) return negative(rcodes.NXDOMAIN, soa(zone), dependsOn);
  if (question.type !== typeNumbers.PTR && question.type !== typeNumbers.ANY) {
    return negative(rcodes.NOERROR, soa(zone), dependsOn);
  }
  const ttls = [...(targets.length > 0 ? [ttlSeconds] : []), ...written.map((each) => each.ttlSeconds)];
  const answers = [...names]
    .filter(isPlainName)
    .map((target) => record(question.name, Math.min(...ttls), { kind: "PTR", target }));
  return answer(answers, soa(zone), dependsOn);
}

function targetName(target: ReverseTarget, domain: string): string {
  const kind = target.kind === "container" ? "docker" : target.kind;
  return `${target.name}.${kind}.${target.datacenter}.${domain}`;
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
