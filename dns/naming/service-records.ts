/**
 * Answers for a service. A and AAAA return the addresses of its instances, each once. SRV adds port and weight, and
 * puts the addresses of its targets into the additional section, where clients such as HAProxy look first.
 *
 * The target is the node, the instance's own address as a name, or the instance's host name. Names come from whoever
 * registered them; one that DNS cannot represent is left out, so that the other records are still returned. Instances
 * with only a host name are answered with one CNAME, and only if no instance has an address.
 */
import { ipToBytes } from "../../base/addr/index.ts";
import { placeOf, type ServiceInstance } from "../catalog/catalog-reader.ts";
import type { DnsRecord } from "../wire/message.ts";
import { isPlainName } from "../wire/name.ts";
import { typeNumbers } from "../wire/numbers.ts";
import { addressDigits, addressRecord, addressRecords, isAddressType, record } from "./records.ts";

export interface ServiceQuestion {
  /** Owner name of the answers, in the case of the question. */
  readonly owner: string;
  readonly type: number;
  /** Domain of the targets. */
  readonly domain: string;
  readonly datacenter: string;
  readonly ttlSeconds: number;
  /** 0 ≤ random() < 1. */
  readonly random: () => number;
}

export interface ServiceRecords {
  readonly answers: readonly DnsRecord[];
  readonly additionals: readonly DnsRecord[];
  /** Set when the answer is a CNAME to this name. */
  readonly alias?: string;
}

/** @param instances the instances to return, at least one */
export function serviceRecords(
  question: ServiceQuestion,
  instances: readonly ServiceInstance[],
): ServiceRecords {
  if (question.type === typeNumbers.SRV) return srvRecords(question, instances);
  if (!isAddressType(question.type) && question.type !== typeNumbers.CNAME)
    return { answers: [], additionals: [] };
  const places = instances.map(placeOf);
  const ips = places.flatMap((place) => (place.kind === "host" ? [] : place.addresses));
  const hosts = places.flatMap((place) =>
    place.kind === "host" && isPlainName(place.name) ? [place.name] : [],
  );
  if (ips.length > 0 || hosts.length === 0) {
    return {
      answers: addressRecords(question.owner, question.ttlSeconds, ips, question.type),
      additionals: [],
    };
  }
  const alias = hosts[Math.floor(question.random() * hosts.length)] ?? "";
  return {
    answers: [record(question.owner, question.ttlSeconds, { kind: "CNAME", target: alias })],
    additionals: [],
    alias,
  };
}

function srvRecords(question: ServiceQuestion, instances: readonly ServiceInstance[]): ServiceRecords {
  const answers = new Map<string, DnsRecord>();
  const additionals = new Map<string, DnsRecord>();
  for (const instance of instances) {
    const place = placeOf(instance);
    const target = srvTarget(question, instance);
    if (target === undefined) continue;
    const { passing, warning } = instance.weights ?? { passing: 1, warning: 1 };
    answers.set(
      `${target}:${instance.port}`,
      record(question.owner, question.ttlSeconds, {
        kind: "SRV",
        priority: 1,
        weight: instance.status === "warning" ? warning : passing,
        port: instance.port,
        target,
      }),
    );
    // An address encoded as a name has only one family.
    const reached =
      place.kind === "own" ? place.addresses.slice(0, 1) : place.kind === "host" ? [] : place.addresses;
    for (const ip of reached) {
      additionals.set(`${target} ${ip}`, addressRecord(target, question.ttlSeconds, ip));
    }
  }
  return { answers: [...answers.values()], additionals: [...additionals.values()] };
}

function srvTarget(question: ServiceQuestion, instance: ServiceInstance): string | undefined {
  const place = placeOf(instance);
  if (place.kind === "host") return isPlainName(place.name) ? place.name : undefined;
  const tail = `${question.datacenter}.${question.domain}`;
  const nodeTarget = `${instance.node}.node.${tail}`;
  if (place.kind === "node" && isPlainName(nodeTarget)) return nodeTarget;
  const [ip] = place.addresses;
  return ip === undefined ? undefined : `${addressDigits(ipToBytes(ip))}.addr.${tail}`;
}

/** TTLs of answers. Zero everywhere by default, as in Consul. */
export interface TtlPolicy {
  readonly nodeSeconds: number;
  /** By service name; `web*` is a prefix, `*` matches all. An exact name takes precedence, then the longest prefix. */
  readonly serviceSeconds: Readonly<Record<string, number>>;
  /** For NXDOMAIN and NODATA (RFC 2308). */
  readonly negativeSeconds: number;
}

export function serviceTtl(policy: TtlPolicy, service: string): number {
  if (Object.hasOwn(policy.serviceSeconds, service)) return policy.serviceSeconds[service] ?? 0;
  let best = { length: -1, seconds: 0 };
  for (const [pattern, seconds] of Object.entries(policy.serviceSeconds)) {
    const prefix = pattern.slice(0, -1);
    if (!pattern.endsWith("*") || !service.startsWith(prefix)) continue;
    if (prefix.length > best.length) best = { length: prefix.length, seconds };
  }
  return best.seconds;
}
