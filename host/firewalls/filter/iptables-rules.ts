/** A table of iptables in the terms of packet-filter.ts. Pure. */
import { cidrFromIp, type Family, parseIpWithPrefix } from "../../../base/addr/index.ts";
import { outsideMark } from "../../../overlay/index.ts";
import { arePaired, type NftChain, type NftRule } from "../parser/nft-chains.ts";
import { extensionsOf, rangeOf, savedTable, wordsOf } from "../parser/saved-rules.ts";
import { nftRuleOf } from "./nft-rules.ts";
import type { Condition, FilterChain, FilterRule, Match, PacketFilter, Verdict } from "./packet-filter.ts";

/** @param native the same table as nft lists it, for the matches that iptables-save has omitted */
export function readIptables(
  text: string,
  family: Family,
  by: "iptables" | "iptables-legacy",
  tableName = "filter",
  native?: ReadonlyMap<string, NftChain>,
): PacketFilter | undefined {
  const table = savedTable(text, tableName);
  if (!table) return undefined;
  const chains = new Map<string, FilterChain>();
  for (const [name, texts] of table.chains) {
    const listed = native?.get(name)?.rules ?? [];
    const paired = arePaired(listed, texts) ? listed : [];
    const base = table.bases.find((each) => each.name === name);
    chains.set(name, {
      rules: texts.map((rule, index) => withOmitted(ruleOf(name, rule, index + 1), paired[index])),
      ...(base && { hook: base.hook, policy: base.dropsByDefault ? "drop" : "accept" }),
    });
  }
  return { by, table: `${family === 4 ? "ip" : "ip6"} ${tableName}`, family, chains };
}

/** iptables-save prints a rule without a match against a list of ports, addresses or links, which it cannot express. */
function withOmitted(rule: FilterRule, native: NftRule | undefined): FilterRule {
  const subject = ({ condition }: Match) =>
    `${condition.kind} ${"direction" in condition && condition.direction}`;
  const isOmitted = (match: Match) =>
    ["port", "sourcePort", "address", "link"].includes(match.condition.kind) &&
    !rule.matches.some((each) => subject(each) === subject(match));
  const omitted = native ? nftRuleOf(native).matches.filter(isOmitted) : [];
  return { ...rule, matches: [...rule.matches, ...omitted] };
}

const targets: Readonly<Record<string, Verdict["kind"] & ("accept" | "drop" | "return" | "none")>> = {
  ACCEPT: "accept",
  DROP: "drop",
  REJECT: "drop",
  RETURN: "return",
};
/** Targets after which the packet continues. They are in upper case, unlike most user-defined chains. */
const nonTerminating = new Set([
  "LOG",
  "NFLOG",
  "ULOG",
  "MARK",
  "CONNMARK",
  "AUDIT",
  "TCPMSS",
  "CT",
  "NOTRACK",
  "SET",
  "TRACE",
]);

const translating = new Set(["MASQUERADE", "SNAT", "DNAT", "REDIRECT", "NETMAP"]);

function ruleOf(chain: string, text: string, position: number): FilterRule {
  const extensions = extensionsOf(text);
  const target = extensions.find(({ flag }) => flag !== "-m");
  const doubt = (condition: Condition): Match[] => [{ condition, isNegated: false }];
  const matches = extensions.flatMap(({ flag, name, options }): Match[] => {
    // A program behind the queue judges the packet.
    if (flag !== "-m") return name === "NFQUEUE" ? doubt({ kind: "unknown" }) : [];
    if (name === "rpfilter") return doubt({ kind: "unknown", isReversePath: true });
    return options.flatMap(({ name: option, values: [value = ""], isNegated }) => {
      const condition = conditionOf(option, value);
      return condition ? { condition, isNegated } : [];
    });
  });
  const words = wordsOf(text);
  const untracks = target?.name === "NOTRACK" || target?.options.some(({ name }) => name === "--notrack");
  const verdict: Verdict = target ? verdictOf(target.name, target.flag === "-g") : { kind: "none" };
  return { position, words, matches, verdict, ...(untracks && { untracks: [chain, ...words] }) };
}

function verdictOf(target: string, isGoto: boolean): Verdict {
  if (translating.has(target)) return { kind: "translate", action: target };
  const kind = targets[target] ?? (nonTerminating.has(target) ? "none" : undefined);
  return kind ? { kind } : { kind: isGoto ? "goto" : "jump", chain: target };
}

/** Returns undefined for options without a condition of their own. */
function conditionOf(option: string, value: string): Condition | undefined {
  switch (option) {
    case "--comment":
      return undefined;
    case "--match-set":
      return { kind: "unknown", isAddressSet: true };
    case "--mark":
      // No packet of the fabric has this bit.
      return value === `0x0/0x${outsideMark.toString(16)}` ? undefined : { kind: "unknown" };
    case "-i":
    case "-o":
      return { kind: "link", direction: option === "-i" ? "in" : "out", names: [value.replace(/\+$/, "*")] };
    case "-s":
    case "-d":
      return addressOf(option === "-s" ? "from" : "to", value);
    case "-p":
      return { kind: "protocol", names: [value] };
    case "--dport":
    case "--dports":
      return { kind: "port", ranges: value.split(",").map(rangeOf) };
    case "--sport":
    case "--sports":
      return { kind: "sourcePort", ranges: value.split(",").map(rangeOf) };
    case "--ctstate":
    case "--state":
      return { kind: "state", names: value.toLowerCase().split(",") };
    case "--dst-type":
      return value === "LOCAL" ? { kind: "local" } : { kind: "unknown" };
    default:
      return { kind: "unknown" };
  }
}

/** Parses an address condition; a non-contiguous mask is not a CIDR block. */
function addressOf(direction: "from" | "to", text: string): Condition {
  if (!/^[0-9a-f.:]+\/\d+$/i.test(text)) return { kind: "unknown" };
  const { ip, prefix } = parseIpWithPrefix(text);
  return { kind: "address", direction, blocks: [cidrFromIp(ip, prefix)] };
}
