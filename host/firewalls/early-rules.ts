/**
 * Accepting rules of a fix that precede the operator's list of blocked addresses. An operator may append such a list
 * after the fix. The rule belongs where refusal.ts would put it.
 *
 * The list may be a set whose members are unknown here, and contain nodes. So the operator runs this fix.
 */

import type { HostProblem } from "../doctor/check.ts";
import {
  appliesTo,
  type FilterRule,
  type Packet,
  type PacketFilter,
  pathOfDrop,
} from "./filter/packet-filter.ts";
import { refusalOf } from "./filter/refusal.ts";
import { distinct } from "./firewall.ts";
import { acceptWords, iptablesCommand } from "./iptables.ts";

interface Move {
  readonly words: readonly string[];
  readonly from: string;
  readonly chain: string;
  readonly before: number | undefined;
}

/** @param packets those that the fabric needs; they pass before, during and after the fix */
export function earlyRules(filter: PacketFilter, packets: readonly Packet[]): HostProblem[] {
  const moves = [...filter.chains].flatMap(([from, { hook, rules }]) =>
    rules.filter(isOfFix).flatMap((rule) => {
      const admitted = packets.filter((packet) => packet.hook === hook && appliesTo(rule, packet));
      return moveOf(filter, from, rule, admitted) ?? [];
    }),
  );
  if (moves.length === 0) return [];
  const program = iptablesCommand(filter);
  // An insertion changes the numbers of all later rules, and a deletion takes the first rule with these words.
  const commands = [
    ...distinct(
      moves
        .toSorted((a, b) => (b.before ?? 0) - (a.before ?? 0))
        .map(({ chain, before, words }) => [
          ...(before ? ["-I", chain, `${before}`] : ["-A", chain]),
          ...words,
        ]),
    ),
    ...moves.map(({ from, words }) => ["-D", from, ...words]),
  ];
  const chains = moves.map(({ from }) => from);
  const facts = {
    kind: "early",
    program,
    chains,
    commands: commands.map((words) => [...program, ...words]),
  } as const;
  return [{ code: "host-firewall", facts }];
}

/** Returns undefined if the rule overrules no list. */
function moveOf(
  filter: PacketFilter,
  from: string,
  rule: FilterRule,
  packets: readonly Packet[],
): Move | undefined {
  const without = mapRules(filter, (each) => (isOfFix(each) ? [] : [each]));
  const listing = mapRules(without, (each, chain) =>
    chain === from && each.position < rule.position ? [] : [listsEveryAddress(each)],
  );
  const [first] = packets.toSorted((a, b) => compare(placeOfDrop(without, a), placeOfDrop(without, b)));
  if (!first) return undefined;
  const { trail = [from], chain = from, before } = refusalOf(without, first) ?? {};
  const place = placeOfDrop(without, first).slice(0, trail.indexOf(chain) + 1);
  const isEarly = packets.some((packet) => compare(placeOfDrop(listing, packet), place) < 0);
  return isEarly ? { words: rule.words ?? [], from, chain, before } : undefined;
}

function isOfFix({ words = [] }: FilterRule): boolean {
  return words.join(" ").endsWith(acceptWords.join(" "));
}

/** Returns a refusing or calling rule as if its addresses and sets contained those of the packet. */
function listsEveryAddress(rule: FilterRule): FilterRule {
  if (rule.verdict.kind !== "drop" && rule.verdict.kind !== "jump") return rule;
  const matches = rule.matches.filter(({ condition: { kind } }) => kind !== "address" && kind !== "unknown");
  return { ...rule, matches };
}

function mapRules(
  filter: PacketFilter,
  change: (rule: FilterRule, chain: string) => FilterRule[],
): PacketFilter {
  const chains = [...filter.chains].map(
    ([name, chain]) =>
      [name, { ...chain, rules: chain.rules.flatMap((rule) => change(rule, name)) }] as const,
  );
  return { ...filter, chains: new Map(chains) };
}

/** Returns the positions of the rules on the way to the drop. A policy comes after all rules. */
function placeOfDrop(filter: PacketFilter, packet: Packet): readonly number[] {
  const { rules = [] } = pathOfDrop(filter, packet) ?? {};
  return rules.length > 0 ? rules.map(({ position }) => position) : [Number.MAX_SAFE_INTEGER];
}

function compare(a: readonly number[], b: readonly number[]): number {
  return a.map((position, i) => position - (b[i] ?? position)).find((difference) => difference !== 0) ?? 0;
}
