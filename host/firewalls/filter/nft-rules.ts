/** A table of nftables in the terms of packet-filter.ts. Pure. */
import { cidrFromIp, type Family, familyBits, familyOf, isIp, parseIp } from "../../../base/addr/index.ts";
import { acceptChain } from "../../../overlay/index.ts";
import type { Json, ListedChain, Objects } from "../parser/listing.ts";
import { chainsIn, type NftRule } from "../parser/nft-chains.ts";
import type { PortRange } from "../parser/saved-rules.ts";
import type { Condition, FilterChain, FilterRule, Match, PacketFilter, Verdict } from "./packet-filter.ts";

const families: Readonly<Record<string, Family>> = { ip: 4, ip6: 6 };

/** @param isEntered chooses the base chains that packets enter; the others are ignored */
export function readNft(
  family: string,
  table: string,
  objects: readonly unknown[],
  isEntered = (chain: ListedChain) => chain.type === "filter",
): PacketFilter {
  const chains = new Map<string, FilterChain>();
  for (const [name, chain] of chainsIn(objects as readonly Objects[])) {
    const { hook, policy, prio } = chain;
    const rules = chain.rules.map((rule) => ({
      ...nftRuleOf(rule),
      ...(rule.statements.some((each) => "notrack" in each) && {
        untracks: [name, "handle", `${rule.handle}`],
      }),
    }));
    chains.set(name, {
      rules,
      ...(hook !== undefined && isEntered(chain) && { hook, policy: policy === "drop" ? "drop" : "accept" }),
      ...(prio !== undefined && { priority: prio }),
    });
  }
  const only = families[family];
  return { by: "nft", table: `${family} ${table}`, ...(only && { family: only }), chains };
}

/** Statements without an effect on the verdict or the match. */
const neutral = ["counter", "log", "mangle", "comment", "notrack", "ct helper"];
const translating = ["masquerade", "snat", "dnat", "redirect"];

export function nftRuleOf({ statements, handle: position }: NftRule): FilterRule {
  const matches: Match[] = [];
  let verdict: Verdict = { kind: "none" };
  for (const statement of statements) {
    const [[key = "", value] = []] = Object.entries(statement);
    if (key === "match") matches.push(matchOf(value as Json));
    else if (key === "accept" || key === "drop" || key === "return") verdict = { kind: key };
    else if (key === "reject") verdict = { kind: "drop" };
    else if (key === "vmap") verdict = { kind: "unknown" };
    else if (translating.includes(key))
      verdict = isComputed(value) ? { kind: "unknown" } : { kind: "translate", action: key };
    else if (key === "jump" || key === "goto")
      verdict = { kind: key, chain: String((value as { target?: unknown }).target) };
    else if (!neutral.includes(key)) matches.push({ condition: { kind: "unknown" }, isNegated: false });
  }
  // Every packet of the fabric meets the condition of this call.
  const isOwnCall = verdict.kind === "jump" && verdict.chain === acceptChain;
  return { position, matches: isOwnCall ? [] : matches, verdict };
}

/** An address from a map or from the packet itself may be the one that the packet has already. */
function isComputed(translation: unknown): boolean {
  const { addr } = (translation ?? {}) as { addr?: string | Json };
  return typeof addr === "object" && !("prefix" in addr || "range" in addr);
}

function matchOf({ op, left, right }: Json): Match {
  const isKnown = op === "==" || op === "!=" || op === "in";
  return {
    condition: isKnown ? conditionOf(left as Json, valuesOf(right)) : { kind: "unknown" },
    isNegated: op === "!=",
  };
}

function valuesOf(right: unknown): readonly unknown[] {
  if (Array.isArray(right)) return right;
  const { set } = (typeof right === "object" && right !== null ? right : {}) as { set?: unknown };
  return Array.isArray(set) ? set : set === undefined ? [right] : [set];
}

function conditionOf(left: Json, values: readonly unknown[]): Condition {
  const { meta, payload, ct, fib } = left as {
    fib?: { flags?: string | readonly string[] };
    meta?: { key?: string };
    payload?: { protocol?: string; field?: string };
    ct?: { key?: string };
  };
  const names = values.map(String);
  // The elements of a named set are not read.
  if (names[0]?.startsWith("@"))
    return { kind: "unknown", ...(payload?.field === "saddr" && { isAddressSet: true }) };
  if (meta?.key === "iifname" || meta?.key === "iif") return { kind: "link", direction: "in", names };
  if (meta?.key === "oifname" || meta?.key === "oif") return { kind: "link", direction: "out", names };
  if (meta?.key === "l4proto") return { kind: "protocol", names };
  if (meta?.key === "nfproto") return { kind: "family", family: names[0] === "ipv4" ? 4 : 6 };
  if (fib?.flags?.includes("saddr") && fib.flags.includes("iif"))
    return { kind: "unknown", isReversePath: true };
  if (ct?.key === "state") return { kind: "state", names };
  if (ct?.key === "status" && names.join() === "dnat") return { kind: "state", names };
  if (payload?.field === "saddr" || payload?.field === "daddr")
    return addressOf(payload.field === "saddr" ? "from" : "to", values);
  if (payload?.field === "dport") return portOf("port", payload.protocol ?? "", values);
  if (payload?.field === "sport") return portOf("sourcePort", payload.protocol ?? "", values);
  return { kind: "unknown" };
}

function addressOf(direction: "from" | "to", values: readonly unknown[]): Condition {
  const blocks = values.flatMap((value) => {
    const { prefix } = (typeof value === "object" && value !== null ? value : {}) as {
      prefix?: { addr: string; len: number };
    };
    if (prefix) return [cidrFromIp(parseIp(prefix.addr), prefix.len)];
    if (typeof value !== "string" || !isIp(value)) return [];
    const ip = parseIp(value);
    return [cidrFromIp(ip, familyBits(familyOf(ip)))];
  });
  return blocks.length === values.length ? { kind: "address", direction, blocks } : { kind: "unknown" };
}

function portOf(kind: "port" | "sourcePort", protocol: string, values: readonly unknown[]): Condition {
  const ranges = values.flatMap((value): PortRange[] => {
    if (typeof value === "number") return [[value, value]];
    const { range } = (typeof value === "object" && value !== null ? value : {}) as { range?: number[] };
    return range?.[0] === undefined || range[1] === undefined ? [] : [[range[0], range[1]]];
  });
  if (ranges.length !== values.length) return { kind: "unknown" };
  return { kind, ranges, ...(protocol !== "th" && { protocol }) };
}
