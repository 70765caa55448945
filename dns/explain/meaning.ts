/** The textual parts of an explanation. */

import { tasksPrefix } from "../resolver/neighbour-addresses.ts";
import type { Resolver } from "../resolver/resolver.ts";
import { parseReverseName } from "../resolver/reverse-answers.ts";
import type { DnsRecord, Message } from "../wire/message.ts";
import { lowerName, nameLabels } from "../wire/name.ts";
import { rcodeName, rcodes } from "../wire/numbers.ts";
import type { ExplainedChoice, Explanation, ParsedName } from "./explanation.ts";
import type { Lookup } from "./observed-catalog.ts";

export interface MeaningFacts {
  readonly typeName: string;
  readonly parsed: ParsedName;
  readonly lookups: readonly Lookup[];
  readonly choices: readonly ExplainedChoice[];
  readonly failure: string | undefined;
  /** Reasons why results were withheld. */
  readonly hidden: readonly string[];
  readonly forwarded: boolean;
  /** An upstream server has answered with the reply's code. */
  readonly isRelayed: boolean;
  /** A network policy keeps the client from asking for an outside name. */
  readonly isBlocked: boolean;
  /** The node has no contact with a server. */
  readonly isStale: boolean;
}

/** Returns the parts of a name, and the source of the TTL of its answers. @param isNeighbour it has led to a container */
export function parseName(
  name: string,
  resolver: Resolver,
  isNeighbour: boolean,
): { readonly parsed: ParsedName; readonly ttlReason: string } {
  const labels = nameLabels(lowerName(name));
  const scheme = resolver.schemeOf(labels);
  if (!scheme) {
    const ip = parseReverseName(labels);
    const parsed =
      ip === undefined
        ? parseOther(labels.join("."), isNeighbour)
        : { dialect: "reverse", domain: "arpa", kind: "address", parts: { ip } };
    return { parsed, ttlReason: "the node TTL" };
  }
  const { domain } = scheme;
  const { kind, parts, ttlReason } = scheme.explain(labels.slice(0, -domain.split(".").length));
  const present = Object.entries(parts).filter(([, value]) => value !== undefined);
  return {
    parsed: {
      dialect: scheme.name,
      domain,
      kind,
      parts: Object.fromEntries(present.map(([part, value]) => [part, String(value)])),
    },
    ttlReason,
  };
}

function parseOther(name: string, isNeighbour: boolean): ParsedName {
  if (!isNeighbour) return { dialect: "none", domain: "", kind: "foreign", parts: {} };
  return name.startsWith(tasksPrefix)
    ? { dialect: "docker", domain: "", kind: "tasks", parts: { name: name.slice(tasksPrefix.length) } }
    : { dialect: "docker", domain: "", kind: "container", parts: { name } };
}

export function outcomeOf({ rcode, answers }: Message): Explanation["reply"]["outcome"] {
  if (rcode === rcodes.NOERROR) return answers.length > 0 ? "answer" : "nodata";
  if (rcode === rcodes.NXDOMAIN) return "nxdomain";
  if (rcode === rcodes.SERVFAIL) return "servfail";
  return rcode === rcodes.REFUSED ? "refused" : "other";
}

export function meaningOf(reply: Message, facts: MeaningFacts): string {
  const by = facts.isRelayed ? ", according to the upstream server" : "";
  const count = reply.answers.length;
  switch (outcomeOf(reply)) {
    case "answer":
      return `the name exists; the answer to ${facts.typeName} has ${count === 1 ? "1 record" : `${count} records`}${by}`;
    case "nodata":
      return `the name exists, but has no ${facts.typeName} record (NODATA)${by}`;
    case "nxdomain":
      if (facts.isBlocked)
        return "a network policy limits the queries of this client, and does not allow this name";
      if (facts.isRelayed) return `there is no such name${by}`;
      if (facts.forwarded)
        return "the upstream server gave no usable answer; Heddle denies the name, so that the client continues its search";
      if (facts.hidden.length > 0 && facts.choices.every(({ instances }) => instances.length === 0))
        return "ACLs hide this name, if it exists";
      return facts.isStale && facts.lookups.length > 0
        ? `there was no such name at the last contact with a server: ${whyAbsent(facts)}`
        : `there is no such name: ${whyAbsent(facts)}`;
    case "servfail":
      return `the lookup failed, so the name may or may not exist: ${whyFailed(facts)}`;
    case "refused":
      return facts.failure === undefined && !facts.isRelayed
        ? "the name is outside of Heddle's domains, and this client may not use forwarding"
        : `the name may or may not exist: ${facts.failure ?? "the upstream server refused the query"}`;
    case "other":
      return facts.isRelayed
        ? `the name may or may not exist: the upstream server answered ${rcodeName(reply.rcode)}`
        : `the query is invalid (${rcodeName(reply.rcode)})`;
  }
}

function whyFailed({ failure, isRelayed }: MeaningFacts): string {
  return failure ?? (isRelayed ? "the upstream server answered SERVFAIL" : "no name server answered");
}

/** Explains a missing name in one of our domains. */
function whyAbsent({ parsed, lookups, choices }: MeaningFacts): string {
  if (lookups.length === 0)
    return `the naming scheme has no name of this form (${parsed.dialect}: ${parsed.kind})`;
  const counts = new Map<string, number>();
  for (const { verdict } of choices.flatMap(({ instances }) => instances))
    counts.set(verdict, (counts.get(verdict) ?? 0) + 1);
  if (counts.size > 0) {
    const list = [...counts].map(([verdict, count]) => `${count} ${verdict}`).join(", ");
    return `no instance is available (${list})`;
  }
  const empty = lookups.filter(({ found }) => found === 0).map(({ source }) => source);
  return empty.length > 0
    ? `found no entries for ${empty.join(", ")}`
    : "the entries that were found do not match the name";
}

/** @param own the source of the TTL of a current answer from the catalog */
export function ttlReasonOf(reply: Message, own: string, forwarded: boolean, stale: boolean): string {
  if (reply.answers.length + reply.authorities.length === 0)
    return "the reply has no record that a cache could keep";
  if (forwarded) return "the remaining TTL of the upstream answer";
  if (stale) return "limited because no server is reachable";
  return reply.answers.length === 0 ? "the negative TTL, from the SOA record" : own;
}

/** TTL of the first record that a cache would store; 0 without one. */
export function ttlSeconds({ answers, authorities }: Message): number {
  const ttls = (answers.length > 0 ? answers : authorities).map((each) => each.ttlSeconds);
  return ttls.length === 0 ? 0 : Math.min(...ttls, 0x7fffffff);
}

/** Formats a record as in a zone file. */
export function recordText({ name, ttlSeconds: ttl, data }: DnsRecord): string {
  const { kind, ...fields } = data;
  const type = data.kind === "UNKNOWN" ? `TYPE${data.type}` : kind;
  const values = Object.values(fields).map((value: unknown) => {
    if (value instanceof Uint8Array) return Buffer.from(value).toString("hex");
    return Array.isArray(value) ? value.map((each) => JSON.stringify(each)).join(" ") : String(value);
  });
  return `${name}. ${ttl} IN ${type} ${values.join(" ")}`;
}
