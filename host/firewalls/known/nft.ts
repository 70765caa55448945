/** The expressions and statements of nftables that the fast path reproduces, and a rule of libnftables-json(5) in the terms of walk.ts. Pure. */
import { shownName } from "../../../base/text/index.ts";
import type { Json } from "../parser/listing.ts";
import {
  type Answer,
  answerOf,
  cachedFlags,
  flagBits,
  type Packets,
  protocolNumbers,
  type Rule,
  type Step,
  sourcePortsNear,
  stateBits,
} from "./walk.ts";

export const knownOfNft = {
  /**
   * Expressions with one value for all cached packets of a flow, also in masks, concatenations, sets and maps. `tcp flags` is known
   * only in a test that all cached segments pass or fail.
   */
  expressions: [
    "ip version",
    "ip saddr",
    "ip daddr",
    "ip protocol",
    "ip ttl",
    "ip dscp",
    "ip frag-off & 0x3fff",
    "ip6 version",
    "ip6 saddr",
    "ip6 daddr",
    "ip6 nexthdr",
    "ip6 hoplimit",
    "ip6 dscp",
    "exthdr",
    "tcp sport",
    "tcp dport",
    "udp sport",
    "udp dport",
    "th sport",
    "th dport",
    "tcp flags",
    "meta iif",
    "meta iifname",
    "meta iifgroup",
    "meta oif",
    "meta oifname",
    "meta oifgroup",
    "meta nfproto",
    "meta protocol",
    "meta l4proto",
    "meta mark",
    "meta pkttype",
    "fib",
    "rt mtu",
    "ct state",
    "ct status",
    "ct direction",
    "ct mark",
    "ct protocol",
    "ct saddr",
    "ct daddr",
    "ct proto-src",
    "ct proto-dst",
  ],
  /** Headers that no cached packet has. */
  neverMet: ["icmp", "icmpv6", "igmp", "esp", "ah", "sctp", "arp"],
  /** Expressions and statements that tell the packets of a flow apart. They are known only in a rule that does no more than log or count. */
  onlyForLogs: ["limit", "meta length", "ip length", "numgen", "ether saddr", "meta skuid"],
  verdicts: ["accept", "drop", "reject", "return", "continue", "jump", "goto", "vmap"],
  logs: ["log", "counter"],
  /** Statements, and keys before `set`, whose change is the same for each packet, or keeps the packet out of the cache. */
  changes: [
    "meta mark",
    "ct mark",
    "meta priority",
    "ip dscp",
    "ip6 dscp",
    "ip ttl",
    "ip6 hoplimit",
    "tcp option maxseg",
    "notrack",
    "ct helper",
  ],
};

/** The table's sets and maps by their names, each with an `@` before it. */
export type Sets = ReadonlyMap<string, Json>;

/** These combine other expressions or constants. */
const combining = /^(?:[&|^]|<<|>>|concat|set|range|prefix|elem|map)$/;
/** The parts of a rule that change while packets pass. */
const running = /^(?:packets|bytes|used|used_unit|expires|last)$/;
const ofSourcePort = /^(?:udp sport|th sport|ct proto-src)$/;

/**
 * Returns one rule, or one per verdict of the map in which it ends.
 * @param saved the same rule as iptables prints it, if it has an extension
 */
export function nftRules(statements: readonly Json[], sets: Sets, saved?: Rule): Rule[] {
  const text = JSON.stringify(statements, (key, value) => {
    if (running.test(key)) return undefined;
    return typeof value === "string"
      ? value.replace(/ packets \d+ bytes \d+| used \d+ \w*bytes/g, "")
      : value;
  });
  const stepsOfAll = (list: readonly Json[]) => list.flatMap((each) => stepsOf(each, sets));
  if (saved) {
    // The native statements count too, because an older iptables may omit those of a newer one.
    const first = statements.findIndex(isExtension);
    const verdict = verdictOf(statements.at(-1) ?? {}) ?? saved.verdict;
    const steps = [
      ...stepsOfAll(statements.slice(0, first)),
      ...saved.steps.filter(({ kind }) => kind !== "change"),
      ...stepsOfAll(statements.slice(first).filter((each) => !isExtension(each))),
      ...saved.steps.filter(({ kind }) => kind === "change"),
    ];
    return [{ text: `${text} ${saved.text}`, steps, ...(verdict && { verdict }) }];
  }
  const isPartial = statements.some((each) => isExtension(each) || isCutShort(each));
  return branchesOf(statements, sets).map((branch) => {
    const verdict = verdictOf(branch.at(-1) ?? {});
    return { text, isPartial, steps: stepsOfAll(branch), ...(verdict && { verdict }) };
  });
}

/** Returns true if the rule has a match or a target of iptables. The JSON lacks their options. */
export function hasExtension(statements: readonly Json[]): boolean {
  return statements.some(isExtension);
}

function isExtension(statement: Json): boolean {
  return statement["xt"] !== undefined;
}

/** nft writes a statement that has no JSON form as text, into a buffer of 1,024 bytes. */
function isCutShort(statement: unknown): boolean {
  return typeof statement === "string" && Buffer.byteLength(statement) >= 1023;
}

/** Returns, for each set or map with its `@`, the statements that these statements put into its new elements. */
export function statementsAddedBy(statements: readonly Json[]): ReadonlyMap<string, readonly unknown[]> {
  const added = new Map<string, unknown[]>();
  for (const statement of statements) {
    const { set, map, meter } = statement as Readonly<Record<string, Json | undefined>>;
    const name = meter ? `@${meter["name"]}` : (set?.["set"] ?? map?.["map"]);
    // A statement in the form of text may add anything to the sets that it names.
    const texts = typeof statement === "string" ? `${statement}`.matchAll(/\b(?:add|update) (@\S+)/g) : [];
    for (const [, each = ""] of texts) added.set(each, [{}]);
    if (typeof name === "string")
      added.set(name, [added.get(name) ?? [], (meter ?? set ?? map)?.["stmt"] ?? []].flat());
  }
  return added;
}

/** Returns the names of the sets and maps that a statement uses, each with its `@`. */
export function setsIn(value: unknown, kind: "set" | "map" = "set"): { kind: "set" | "map"; name: string }[] {
  if (typeof value === "string") return value.startsWith("@") ? [{ kind, name: value }] : [];
  return Object.entries(value ?? {}).flatMap(([key, inner]) =>
    /^(?:log|comment)$/.test(key) ? [] : setsIn(inner, key === "data" ? "map" : "set"),
  );
}

function branchesOf(statements: readonly Json[], sets: Sets): (readonly Json[])[] {
  const { key: left, data } = (statements.at(-1)?.["vmap"] ?? {}) as { key?: Json; data?: string | Json };
  if (data === undefined || !usesPlainSets(data, sets)) return [statements];
  const elements = (typeof data === "string" ? sets.get(data)?.["elem"] : data["set"]) ?? [];
  const byVerdict = Map.groupBy(elements as [unknown, Json][], ([, verdict]) => JSON.stringify(verdict));
  if (byVerdict.size === 0) return [statements.slice(0, -1)];
  return [...byVerdict].map(([verdict, group]) => [
    ...statements.slice(0, -1),
    { match: { op: "==", left, right: { set: group.map(([element]) => element) } } },
    JSON.parse(verdict),
  ]);
}

/** A lookup also runs the statements of the set, such as a limit. */
function usesPlainSets(value: unknown, sets: Sets): boolean {
  return setsIn(value).every(({ name }) => {
    const set = sets.get(name);
    return (
      set !== undefined && [set["stmt"] ?? []].flat().every((each) => (each as Json)["counter"] !== undefined)
    );
  });
}

function verdictOf(statement: Json): Rule["verdict"] {
  const [[kind, value] = []] = Object.entries(statement);
  if (kind === "jump" || kind === "goto") return { kind, chain: `${(value as Json)["target"]}` };
  if (kind === "return") return { kind };
  return kind === "accept" || kind === "drop" || kind === "reject" ? { kind: "end" } : undefined;
}

function stepsOf(statement: Json, sets: Sets): Step[] {
  const [[kind = "", value] = []] = Object.entries(statement);
  const { expressions, neverMet, onlyForLogs, verdicts, logs, changes } = knownOfNft;
  const unknown = (what: string): Step[] => [{ kind: "unknown", what }];
  if (typeof statement === "string")
    return unknown(
      /^(?:jump|goto) \{/.test(statement) ? "an anonymous chain" : "a statement without a JSON form",
    );
  if (logs.includes(kind) || (verdicts.includes(kind) && kind !== "vmap")) return [];
  // Other rules may share a limit that has a name.
  if (kind === "limit" && typeof value === "object" && !("map" in (value ?? {})))
    return [{ kind: "match", what: "the statement limit", answer: () => "varies" }];
  const { left, right, key, value: assigned, type, name } = (value ?? {}) as Json;
  if (kind === "xt")
    return unknown(
      `the options of the ${type === "target" ? type : "match"} ${shownName(`${name ?? "xt"}`)}`,
    );
  const [changed = ""] = kind === "mangle" ? namesIn(key) : [kind];
  if (kind !== "match" && kind !== "vmap" && !changes.includes(changed))
    return unknown(`the statement ${changed}${kind === "mangle" ? " set" : ""}`);
  if (kind === "vmap" || !usesPlainSets(value, sets)) return unknown("a set with a statement");

  const names = namesIn(kind === "match" ? [left, right] : kind === "mangle" ? assigned : value);
  const headers = names.map((each) => each.split(" ")[0] ?? "");
  if (headers.some((header) => neverMet.includes(header)))
    return [{ kind: "match", what: "", answer: () => "none" }];
  const varying = names.find((each) => !expressions.includes(each));
  const foreign = names.find((each) => !expressions.includes(each) && !onlyForLogs.includes(each));
  const what = `the ${kind === "match" ? "match" : "expression"} ${foreign ?? varying ?? names.join(" . ")}`;
  const hasHeaders = ({ family, protocol }: Packets) =>
    !headers.includes(family === 4 ? "ip6" : "ip") && !headers.includes(protocol === "tcp" ? "udp" : "tcp");
  const present: Step = { kind: "match", what, answer: (packets) => (hasHeaders(packets) ? "all" : "none") };
  if (foreign) return [present, ...unknown(what)];
  const answer = (packets: Packets) => (varying ? "varies" : answerTo((value ?? {}) as Json, names, packets));
  return [
    present,
    { kind: "match", what, answer },
    ...(kind === "match" ? [] : [{ kind: "change" } as const]),
  ];
}

/** Returns the names of the expressions that read the packet or a state, such as `ip saddr`. */
function namesIn(expression: unknown): string[] {
  if (typeof expression !== "object" || expression === null) return [];
  if (Array.isArray(expression)) return expression.flatMap(namesIn);
  const [[kind = "", inner] = []] = Object.entries(expression);
  const { protocol, field, tunnel, key, name, data, val, ...rest } = (inner ?? {}) as Json;
  if (kind === "map") return namesIn([key, data]);
  if (kind === "elem")
    return [...namesIn(val), ...Object.keys(rest).filter((each) => /limit|quota|count$/.test(each))];
  // Only the bit "don't fragment" of that field can differ between cached packets.
  if (kind === "&" && namesIn(inner).join() === "ip frag-off" && numberOf((inner as unknown[])[1]) <= 0x3fff)
    return ["ip frag-off & 0x3fff"];
  if (combining.test(kind)) return kind === "prefix" ? [] : namesIn(inner);
  if (kind === "payload") return [protocol ? [tunnel, protocol, field].join(" ").trim() : "raw payload"];
  if (kind === "tcp option") return [`${kind} ${name ?? "raw"}`];
  // The keys of conntrack's addresses begin with a family.
  return [typeof key === "string" ? `${kind} ${key.replace(/^ip6? /, "")}` : kind];
}

const symbols: Readonly<Record<string, number>> = {
  ...protocolNumbers,
  ...stateBits,
  ...flagBits,
  ipv4: 2,
  ipv6: 10,
};

function answerTo({ op, left, right }: Json, names: readonly string[], packets: Packets): Answer {
  const differs = names.some((name) => name === "tcp flags" || (packets.tunnel && ofSourcePort.test(name)));
  const mixed = differs ? "varies" : "some";
  const [operand = left, mask] = ((left as Json | undefined)?.["&"] ?? []) as readonly unknown[];
  const [name = ""] = names;
  const isPlain = names.length === 1 && !combining.test(Object.keys(operand ?? { set: true })[0] ?? "");
  if (!isPlain) return mixed;
  if (/^meta [io]if(?:name)?$/.test(name) && right === "lo") return op === "==" ? "none" : "some";
  const values = valuesOf(name, right, packets);
  if (!values || (mask !== undefined && ofSourcePort.test(name))) return mixed;
  // Versions of nft differ in what this means.
  if (op === "!=" && mask === undefined && Array.isArray(right)) return mixed;
  const bits = mask === undefined ? -1 : numberOf(mask);
  if (Number.isNaN(bits)) return mixed;
  return answerOf(
    values.map((value) => holds(`${op}`, value & bits, right)),
    mixed,
  );
}

/** Returns undefined if the expression can have any value. */
function valuesOf(name: string, right: unknown, packets: Packets): readonly number[] | undefined {
  const { family, protocol, states, tunnel } = packets;
  switch (name) {
    case "meta l4proto":
    case "ip protocol":
    case "ip6 nexthdr":
      return [protocolNumbers[protocol]];
    case "meta nfproto":
      return [numberOf(`ipv${family}`)];
    case "ct state":
      return states;
    case "ip frag-off & 0x3fff":
      return [0];
    case "tcp flags":
      return cachedFlags;
    case "udp dport":
    case "th dport":
      return tunnel && [tunnel.port];
    case "udp sport":
    case "th sport":
      return tunnel && sourcePortsNear(tunnel, JSON.stringify(right).match(/\d+/g)?.map(Number) ?? []);
    default:
      return undefined;
  }
}

/** Returns NaN for the name of a value that no cached packet has, such as `icmp`. A list stands for the sum of its bits. */
function numberOf(constant: unknown): number {
  if (typeof constant === "number") return constant;
  if (typeof constant === "string") return symbols[constant] ?? Number.NaN;
  const parts = Array.isArray(constant) ? constant : (constant as Json | null)?.["|"];
  const numbers = Array.isArray(parts) ? parts.map(numberOf) : [Number.NaN];
  return numbers.some(Number.isNaN) ? Number.NaN : numbers.reduce((sum, bits) => sum | bits, 0);
}

/** Returns undefined if the result is not known, as for a named set. */
function holds(op: string, value: number, right: unknown): boolean | undefined {
  if (op === "==" || op === "!=") {
    const isEqual = equals(value, right);
    return isEqual === undefined ? undefined : isEqual === (op === "==");
  }
  const bits = numberOf(right);
  if (Number.isNaN(bits)) return undefined;
  if (op === "in" || op === "!") return ((value & bits) !== 0) === (op === "in");
  return { "<": value < bits, "<=": value <= bits, ">": value > bits, ">=": value >= bits }[op];
}

function equals(value: number, right: unknown): boolean | undefined {
  const { set, range, elem } = (typeof right === "object" ? (right ?? {}) : {}) as Json;
  if (elem) return equals(value, (elem as Json)["val"]);
  if (set !== undefined) {
    const results = [set].flat().map((element) => equals(value, element));
    return results.includes(true) || (results.includes(undefined) ? undefined : false);
  }
  const [first = Number.NaN, last = first] = (Array.isArray(range) ? range : [right]).map(numberOf);
  if (!Number.isNaN(first + last)) return first <= value && value <= last;
  return typeof right === "string" && /^[a-z]/.test(right) ? false : undefined;
}
