/** The matches and targets of iptables that the fast path reproduces, and a table of iptables-save(8) in the terms of walk.ts. Pure. */
import { shownName } from "../../../base/text/index.ts";
import { type Extension, extensionsOf, type Option, rangeOf, savedTable } from "../parser/saved-rules.ts";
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
  type Table,
} from "./walk.ts";

type Options = Readonly<Record<string, readonly string[]>>;

export const knownOfIptables = {
  /** Matches with the options that give one answer for all cached packets of a flow. `ip` has those that need no `-m`. */
  matches: {
    ip: ["-s", "-d", "-i", "-o", "-p", "-f"],
    tcp: ["--sport", "--dport", "--tcp-flags"],
    udp: ["--sport", "--dport"],
    multiport: ["--sports", "--dports", "--ports"],
    iprange: ["--src-range", "--dst-range"],
    set: ["--match-set"],
    addrtype: ["--src-type", "--dst-type", "--limit-iface-in", "--limit-iface-out"],
    rpfilter: ["--loose", "--validmark", "--accept-local", "--invert"],
    state: ["--state"],
    conntrack: [
      "--ctstate",
      "--ctstatus",
      "--ctdir",
      "--ctproto",
      "--ctorigsrc",
      "--ctorigdst",
      "--ctreplsrc",
      "--ctrepldst",
      "--ctorigsrcport",
      "--ctorigdstport",
      "--ctreplsrcport",
      "--ctrepldstport",
    ],
    mark: ["--mark"],
    connmark: ["--mark"],
    dscp: ["--dscp"],
    ttl: ["--ttl-eq", "--ttl-lt", "--ttl-gt"],
    hl: ["--hl-eq", "--hl-lt", "--hl-gt"],
    pkttype: ["--pkt-type"],
    physdev: ["--physdev-in", "--physdev-out", "--physdev-is-in", "--physdev-is-out", "--physdev-is-bridged"],
    comment: ["--comment"],
  } satisfies Options,
  /** Matches that no cached packet meets. */
  neverMet: ["icmp", "icmp6", "rt", "frag"],
  /** Matches that tell the packets of a flow apart. They are known only in a rule that does no more than log or count. */
  onlyForLogs: ["limit", "length", "statistic", "string", "mac", "owner"],
  verdicts: ["ACCEPT", "DROP", "REJECT", "RETURN"],
  logs: ["LOG", "NFLOG"],
  /** Targets whose change is the same for each packet, or keeps the packet out of the cache. A list restricts their options. */
  changes: {
    MARK: "any",
    CONNMARK: "any",
    CLASSIFY: "any",
    DSCP: "any",
    TTL: "any",
    HL: "any",
    TCPMSS: "any",
    NOTRACK: "any",
    CT: ["--notrack", "--helper"],
  } satisfies Readonly<Record<string, "any" | readonly string[]>>,
} as const;

/** The tables whose chains see every packet, with their priorities. */
export const iptablesTables: ReadonlyMap<string, number> = new Map([
  ["raw", -300],
  ["mangle", -150],
  ["filter", 0],
  ["security", 50],
]);

const matches = new Map<string, readonly string[]>(Object.entries(knownOfIptables.matches));
const changes = new Map<string, "any" | readonly string[]>(Object.entries(knownOfIptables.changes));
const has = (list: readonly string[], name: string) => list.includes(name);

/** Returns undefined if the text lacks the whole table. */
export function iptablesTable(saved: string, family: string, name: string): Table | undefined {
  const { chains, bases } = savedTable(saved, name) ?? {};
  if (!chains || !bases) return undefined;
  const priority = iptablesTables.get(name) ?? 0;
  const parsed = new Map<string, readonly Rule[]>();
  const rulesOf = (chain: string) => {
    const rules = parsed.get(chain) ?? chains.get(chain)?.map((text) => iptablesRule(text, chains)) ?? [];
    parsed.set(chain, rules);
    return rules;
  };
  return { family, bases: bases.map((base) => ({ ...base, priority })), rulesOf };
}

/** @param chains tells chains from targets */
export function iptablesRule(text: string, chains: { has(name: string): boolean }): Rule {
  const extensions = extensionsOf(text);
  const steps = extensions.filter(({ flag }) => flag === "-m").flatMap(stepsOf);
  const target = extensions.find(({ flag }) => flag !== "-m");
  if (!target || has(knownOfIptables.logs, target.name)) return { text, steps };
  const { flag, name, options } = target;
  if (has(knownOfIptables.verdicts, name))
    return { text, steps, verdict: { kind: name === "RETURN" ? "return" : "end" } };
  if (chains.has(name))
    return { text, steps, verdict: { kind: flag === "-g" ? "goto" : "jump", chain: name } };
  const allowed = changes.get(name);
  const isKnown = allowed === "any" || (allowed && options.every((option) => allowed.includes(option.name)));
  const last: Step =
    isKnown || (name === "CHECKSUM" && extensions.some(isForDhcpClients))
      ? { kind: "change" }
      : { kind: "unknown", what: `the target ${shownName(name)}` };
  return { text, steps: [...steps, last] };
}

/** libvirt and LXD fill in the checksums of the answers of their DHCP servers, which are no forwarded flows. */
function isForDhcpClients({ name, options }: Extension): boolean {
  return (
    name === "udp" &&
    options.some((each) => each.name === "--dport" && !each.isNegated && each.values[0] === "68")
  );
}

function stepsOf({ name, options }: Extension): Step[] {
  const what = `the match ${shownName(name)}`;
  const always = (answer: Answer): Step[] => [{ kind: "match", what, answer: () => answer }];
  if (has(knownOfIptables.neverMet, name)) return always("none");
  if (has(knownOfIptables.onlyForLogs, name)) return always("varies");
  const allowed = matches.get(name);
  if (!allowed || options.some((option) => !allowed.includes(option.name)))
    return [{ kind: "unknown", what }];
  if (name === "rpfilter") return always("some");
  return options.map((option) => ({ kind: "match", what, answer: (packets) => answerTo(option, packets) }));
}

function answerTo({ name, values: [value = "", second = ""], isNegated }: Option, packets: Packets): Answer {
  const { protocol, states, tunnel } = packets;
  const of = (results: readonly boolean[], mixed: "some" | "varies" = "some") =>
    answerOf(
      results.map((result) => result !== isNegated),
      mixed,
    );
  const ranges = () => value.split(",").map(rangeOf);
  const isListed = (port: number) => ranges().some(([first, last]) => first <= port && port <= last);
  switch (name) {
    case "--comment":
      return "all";
    case "-f":
      return of([false]);
    case "-i":
    case "-o":
      return value === "lo" ? of([false]) : "some";
    case "-p":
      return of([["all", protocol, `${protocolNumbers[protocol]}`].includes(value)]);
    case "--tcp-flags": {
      const mask = bitsOf(value, flagBits);
      const expected = bitsOf(second, flagBits);
      return of(
        cachedFlags.map((flags) => (flags & mask) === expected),
        "varies",
      );
    }
    case "--state":
    case "--ctstate": {
      const results = states.map((state) => (state & bitsOf(value, stateBits)) !== 0);
      return of(value.includes("NAT") ? [...results, true] : results);
    }
    case "--dport":
    case "--dports":
      return tunnel ? of([isListed(tunnel.port)]) : "some";
    case "--sport":
    case "--sports":
    case "--ports":
    case "--ctorigsrcport":
    case "--ctrepldstport": {
      if (!tunnel) return "some";
      if (name === "--ports" && isListed(tunnel.port)) return of([true]);
      return of(sourcePortsNear(tunnel, ranges().flat()).map(isListed), "varies");
    }
    case "--match-set":
      // The second part of an element is a port in most types of sets.
      return tunnel && /^\w+,src/.test(second) ? "varies" : "some";
    default:
      return "some";
  }
}

/** `ALL` stands for the six flags of RFC 793. */
function bitsOf(list: string, bits: Readonly<Record<string, number>>): number {
  if (list === "ALL") return 0x3f;
  return list.split(",").reduce((sum, name) => sum | (bits[name.toLowerCase()] ?? 0), 0);
}
