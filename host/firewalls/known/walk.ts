/**
 * Follows the packets that the fast path caches through the chains of one table, and collects the rules that it is not known to
 * reproduce. Pure. The cache repeats for one second what Linux did to one packet of an established flow, so a rule is known
 * if it treats all packets of a flow alike. iptables.ts and nft.ts list what does.
 *
 * Addresses, ports and links are left open: a rule counts if the packets of any flow can reach it.
 * Cost: one visit of each reachable rule per kind of packet and base chain.
 */
import type { Family } from "../../../base/addr/index.ts";
import type { PortRange } from "../parser/saved-rules.ts";
import { flowHooks, linkHooks, tunnelHooks } from "./hooks.ts";

/** The outer packets of VXLAN. Their source port differs from packet to packet, so they may be new to conntrack. */
export interface Tunnel {
  readonly port: number;
  readonly sourcePorts: PortRange;
}

/** Stands for all cached packets of one family and protocol. */
export interface Packets {
  readonly family: Family;
  readonly protocol: "tcp" | "udp";
  /** Their possible states at this point, as bits of `stateBits`. */
  readonly states: readonly number[];
  readonly tunnel?: Tunnel;
}

/**
 * The packets that meet a match. `some`: all packets of some flows. `varies`: some packets of one flow; the match has no
 * further effect.
 */
export type Answer = "all" | "none" | "some" | "varies";

export type Step =
  | { readonly kind: "match"; readonly what: string; readonly answer: (packets: Packets) => Answer }
  /** A known change of the packet or its connection. */
  | { readonly kind: "change" }
  | { readonly kind: "unknown"; readonly what: string };

export interface Rule {
  /** Identifies the rule, and does not change while packets pass. */
  readonly text: string;
  /** The listing may have omitted a part of the rule, so other rules may have the same text. */
  readonly isPartial?: boolean;
  /** In the order in which Linux takes them. Logs and counters are left out. */
  readonly steps: readonly Step[];
  /** `end` accepts or refuses the packet. */
  readonly verdict?:
    | { readonly kind: "end" | "return" }
    | { readonly kind: "jump" | "goto"; readonly chain: string };
}

export interface BaseChain {
  readonly name: string;
  readonly hook: string;
  readonly priority: number;
  readonly dropsByDefault: boolean;
}

export interface Table {
  /** As in nftables, such as `inet`. */
  readonly family: string;
  readonly bases: readonly BaseChain[];
  readonly rulesOf: (chain: string) => readonly Rule[];
}

export interface Found {
  readonly chain: string;
  readonly text: string;
  readonly isPartial: boolean;
  readonly what: string;
  /** The base chain through which packets reach the rule. */
  readonly base: string;
  readonly reach: "host" | "tunnel" | "links";
}

export const protocolNumbers = { tcp: 6, udp: 17 } as const;
export const stateBits = { invalid: 1, established: 2, related: 4, new: 8, untracked: 64 } as const;
export const flagBits = { fin: 1, syn: 2, rst: 4, psh: 8, ack: 16, urg: 32, ecn: 64, cwr: 128 } as const;
/** The TCP flags of cached segments: ACK, with any of PSH, URG, ECE and CWR. */
export const cachedFlags = Array.from({ length: 256 }, (_, flags) => flags).filter(
  (flags) => (flags & (flagBits.fin | flagBits.syn | flagBits.rst | flagBits.ack)) === flagBits.ack,
);

/** NF_IP_PRI_CONNTRACK. */
const conntrackPriority = -200;

/** @param mixed the answer if the results differ, or if one of them is not known */
export function answerOf(results: readonly (boolean | undefined)[], mixed: "some" | "varies"): Answer {
  if (results.every((result) => result === true)) return "all";
  return results.every((result) => result === false) ? "none" : mixed;
}

/** Returns the source ports of the tunnel at which a test against these numbers can change its result. */
export function sourcePortsNear(
  { sourcePorts: [first, last] }: Tunnel,
  numbers: readonly number[],
): number[] {
  const near = numbers.flatMap((port) => [port - 1, port, port + 1]);
  return [first, last, ...near.filter((port) => first < port && port < last)];
}

export function unknownRulesOf(table: Table, tunnel: Tunnel | undefined): Found[] {
  return table.bases.flatMap((base) =>
    packetsAt(table, base, tunnel).flatMap((packets) => {
      const reach = linkHooks.includes(base.hook) ? "links" : packets.tunnel ? "tunnel" : "host";
      return walk(table, base, packets).map((found) => ({ ...found, base: base.name, reach }) as const);
    }),
  );
}

function packetsAt(table: Table, { hook, priority }: BaseChain, tunnel: Tunnel | undefined): Packets[] {
  const families = ([4, 6] as const).filter((family) => table.family !== (family === 4 ? "ip6" : "ip"));
  const mayLackState =
    linkHooks.includes(hook) || (["prerouting", "output"].includes(hook) && priority <= conntrackPriority);
  const states = [stateBits.established, ...(mayLackState ? [stateBits.invalid, stateBits.untracked] : [])];
  return families.flatMap((family): Packets[] => [
    ...(flowHooks.includes(hook) ? (["tcp", "udp"] as const) : []).map((protocol) => ({
      family,
      protocol,
      states,
    })),
    ...(tunnel && family === 4 && tunnelHooks.includes(hook)
      ? [
          {
            family,
            protocol: "udp",
            states: [...states, stateBits.new, stateBits.untracked],
            tunnel,
          } as const,
        ]
      : []),
  ]);
}

/** The result of a rule's steps. */
interface Passage {
  /** The packets that reach the verdict. */
  readonly met: "all" | "some" | "none";
  /** The first match that separates the packets of a flow. */
  readonly varying?: string;
  /** The step that makes the rule unknown, whatever its verdict is. */
  readonly unknown?: string;
  readonly changes: boolean;
}

function pass({ steps }: Rule, packets: Packets): Passage {
  let passage: Passage = { met: "all", changes: false };
  for (const step of steps) {
    if (step.kind === "unknown") return { met: "some", changes: true, unknown: step.what };
    if (step.kind === "change") {
      if (passage.varying) return { met: "some", changes: true, unknown: passage.varying };
      passage = { ...passage, changes: true };
      continue;
    }
    const answer = step.answer(packets);
    if (answer === "none") return { met: "none", changes: passage.changes };
    if (answer !== "all")
      passage = { ...(answer === "varies" && { varying: step.what }), ...passage, met: "some" };
  }
  return passage;
}

function walk({ rulesOf }: Table, base: BaseChain, packets: Packets): Omit<Found, "base" | "reach">[] {
  const found: Omit<Found, "base" | "reach">[] = [];
  /** Returns false if the chain only logs and counts. */
  const acts = perChain(
    (chain): boolean =>
      (chain === base.name && base.dropsByDefault) ||
      rulesOf(chain).some((rule) => {
        const { met, changes } = pass(rule, packets);
        return changes || (met !== "none" && decides(rule));
      }),
  );
  const decides = ({ verdict }: Rule) =>
    verdict !== undefined && ("chain" in verdict ? acts(verdict.chain) : verdict.kind === "end");
  /** Returns true if no packet comes back from the chain. */
  const visit = perChain((chain): boolean => {
    let mayReturn = false;
    for (const rule of rulesOf(chain)) {
      const { met, varying, unknown } = pass(rule, packets);
      if (met === "none") continue;
      const { text, verdict, isPartial = false } = rule;
      const leaves = verdict?.kind === "return" || verdict?.kind === "goto";
      const what = unknown ?? (varying && (decides(rule) || (leaves && acts(chain))) && varying);
      if (what) found.push({ chain, text, isPartial, what });
      const ends =
        verdict !== undefined && ("chain" in verdict ? visit(verdict.chain) : verdict.kind === "end");
      mayReturn ||= leaves && !ends;
      if ((ends || leaves) && met === "all") return !mayReturn;
    }
    return false;
  });
  visit(base.name);
  return found;
}

/** Asks once per chain. Linux refuses loops, but two listings may show one. */
function perChain(ask: (chain: string) => boolean): (chain: string) => boolean {
  const answers = new Map<string, boolean>();
  return (chain) => {
    if (!answers.has(chain)) answers.set(chain, false).set(chain, ask(chain));
    return answers.get(chain) === true;
  };
}
