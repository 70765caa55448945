/** Parses a table as printed by iptables-save(8), in both variants. */
import { cidrFromIp, type Family, parseIpWithPrefix } from "../../../base/addr/index.ts";
import { outsideMark } from "../../../overlay/index.ts";
import type {
  Condition,
  FilterChain,
  FilterRule,
  Match,
  PacketFilter,
  PortRange,
  Verdict,
} from "./packet-filter.ts";

export function readIptables(
  text: string,
  family: Family,
  by: "iptables" | "iptables-legacy",
  tableName = "filter",
): PacketFilter | undefined {
  const [, table] = text.split(new RegExp(`^\\*${tableName}$`, "m"));
  if (table === undefined) return undefined;
  const lines = (table.split(/^COMMIT$/m)[0] ?? "").split("\n");
  const rules = new Map<string, FilterRule[]>();
  const chains = new Map<string, FilterChain>();
  for (const line of lines) {
    const [, name = "", policy = ""] = /^:(\S+) (\S+)/.exec(line) ?? [];
    if (name === "") continue;
    const ofChain: FilterRule[] = [];
    rules.set(name, ofChain);
    const isBase = policy !== "-";
    chains.set(name, {
      rules: ofChain,
      ...(isBase && { hook: name.toLowerCase(), policy: policy === "DROP" ? "drop" : "accept" }),
    });
  }
  for (const line of lines) {
    const [command, chain = "", ...words] = wordsOf(line);
    if (command !== "-A") continue;
    const untracks = / -j (NOTRACK|CT .*--notrack)/.test(line) && { untracks: [chain, ...words] };
    const ofChain = rules.get(chain);
    ofChain?.push({ ...ruleOf(words, ofChain.length + 1), ...untracks });
  }
  return { by, table: `${family === 4 ? "ip" : "ip6"} ${tableName}`, family, chains };
}

/** Splits a shell line into words; quoted words may contain spaces. */
export function wordsOf(line: string): string[] {
  return [...line.matchAll(/"((?:[^"\\]|\\.)*)"|(\S+)/g)].map(([, quoted, plain]) => quoted ?? plain ?? "");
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

function ruleOf(words: readonly string[], position: number): FilterRule {
  const matches: Match[] = [];
  let verdict: Verdict = { kind: "none" };
  let isNegated = false;
  for (let at = 0; at < words.length; at++) {
    const word = words[at] ?? "";
    if (word === "!") {
      isNegated = true;
      continue;
    }
    const value = words[at + 1] ?? "";
    if (word === "-j" || word === "-g") {
      verdict = translating.has(value)
        ? { kind: "translate", action: value }
        : verdictOf(value, word === "-g");
      // A program behind the queue judges the packet.
      if (value === "NFQUEUE") matches.push({ condition: { kind: "unknown" }, isNegated: false });
      // All further words are options of the target.
      break;
    }
    const condition = conditionOf(word, value);
    if (condition) matches.push({ condition, isNegated });
    isNegated = false;
    while (at + 1 < words.length && !/^(-|!$)/.test(words[at + 1] ?? "")) at++;
  }
  return { position, words, matches, verdict };
}

function verdictOf(target: string, isGoto: boolean): Verdict {
  const kind = targets[target] ?? (nonTerminating.has(target) ? "none" : undefined);
  return kind ? { kind } : { kind: isGoto ? "goto" : "jump", chain: target };
}

/** Returns undefined for options without a condition of their own. */
function conditionOf(option: string, value: string): Condition | undefined {
  switch (option) {
    case "-m":
      return value === "rpfilter" ? { kind: "unknown", isReversePath: true } : undefined;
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

export function rangeOf(text: string): PortRange {
  const [first = "", last = first] = text.split(":");
  return [Number(first), Number(last)];
}
