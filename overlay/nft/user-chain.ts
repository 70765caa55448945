/**
 * Docker sets the host's FORWARD policy to drop, and an accept in Heddle's table does not overrule that.
 * Docker's chain DOCKER-USER is the place for other programs' rules. Heddle adds three rules there, last but for
 * Docker's final return, so that an operator's rules before them still apply. A comment marks them as Heddle's.
 *
 * Source: https://docs.docker.com/engine/network/packet-filtering-firewalls/
 */

import { hostPrefix } from "../entry/ownership.ts";
import { wireguardPrefix } from "../wireguard/index.ts";
import { match, type NftObject } from "./syntax.ts";

/** Tables of iptables-nft(8). */
export const userChainFamilies = ["ip", "ip6"] as const;
export type UserChainFamily = (typeof userChainFamilies)[number];
export const userChainTable = "filter";
const chainName = "DOCKER-USER";
const mark = "heddle";

interface ListedRule {
  readonly chain: string;
  readonly handle: number;
  readonly comment?: string;
  readonly expr?: readonly unknown[];
}

/** Commands that add Heddle's rules to the chain; none when they are present or the chain does not exist. */
export function userChainCommands(family: UserChainFamily, listed: readonly unknown[] = []): unknown[] {
  const rules = rulesOf(listed);
  const ours = rules.filter(isOurRule);
  if (!hasUserChain(listed) || ours.length === accepted.length) return [];
  const last = rules.findLast((each) => !isOurRule(each));
  const before = last && isReturn(last) ? { handle: last.handle } : undefined;
  const added = accepted.map((matches) => {
    const expr = [...matches, { accept: null }];
    const rule = { ...place(family), ...before, comment: mark, expr };
    return before ? { insert: { rule } } : { add: { rule } };
  });
  return [...removals(family, ours), ...added];
}

/** Commands that remove Heddle's rules. */
export function userChainRemoval(family: UserChainFamily, listed: readonly unknown[] = []): unknown[] {
  return removals(family, rulesOf(listed).filter(isOurRule));
}

/** True when the chain has Docker's rules for forwarded packets. */
export function hasUserChain(listed: readonly unknown[] = []): boolean {
  return listed.some((object) => (object as { chain?: { name?: string } }).chain?.name === chainName);
}

/** Packets from containers, to containers, and through a relay. */
const accepted = [
  [onLink("iifname", hostPrefix)],
  [onLink("oifname", hostPrefix)],
  [onLink("iifname", wireguardPrefix), onLink("oifname", wireguardPrefix)],
];

function onLink(key: "iifname" | "oifname", prefix: string): NftObject {
  return match("==", { meta: { key } }, `${prefix}*`);
}

function place(family: UserChainFamily): NftObject {
  return { family, table: userChainTable, chain: chainName };
}

function removals(family: UserChainFamily, rules: readonly ListedRule[]): unknown[] {
  return rules.map(({ handle }) => ({ delete: { rule: { ...place(family), handle } } }));
}

function rulesOf(listed: readonly unknown[]): ListedRule[] {
  return listed.flatMap((object) => {
    const { rule } = object as { rule?: ListedRule };
    return rule?.chain === chainName ? [rule] : [];
  });
}

function isOurRule({ comment }: ListedRule): boolean {
  return comment === mark;
}

function isReturn({ expr = [] }: ListedRule): boolean {
  return expr.every((part) =>
    Object.keys(part as object).every((key) => key === "return" || key === "counter"),
  );
}
