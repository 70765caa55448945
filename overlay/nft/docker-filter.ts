/**
 * Docker sets the policy of iptables' chain FORWARD to drop, and an accept in Heddle's table does not overrule that. So
 * FORWARD calls a chain of Heddle, which accepts the fabric's packets.
 *
 * Invariant: that call overrules only the default. It follows DOCKER-USER and every other rule that chooses among packets,
 * and it skips the connections that outside-clients.ts has marked.
 *
 * A second call drops the connections that routed-clients.ts has marked, unless DOCKER-USER accepts them. Only rules for a
 * pool's addresses may precede it, so that a VPN's rule for its whole interface opens nothing. Until the upgrade is finished,
 * it stands beside the first call. Both use one chain.
 *
 * iptables refuses a table with an expression that it cannot read, such as nft's `ct`. The rules here therefore match
 * only links, addresses and the mark. They are known by their chain, because `iptables-restore` changes the form of comments.
 *
 * Source: https://docs.docker.com/engine/network/packet-filtering-firewalls/
 */
import { isDeepStrictEqual } from "node:util";
import { type Cidr, cidrContains, cidrFamily, cidrPrefix, type Ip } from "../../base/addr/index.ts";
import type { NodeDesired } from "../desired.ts";
import { acceptChain, closedMark, hostPrefix, outsideMark } from "../entry/ownership.ts";
import { accept, cidrElement, drop, field, link, match, type NftObject, tunnelLinks } from "./syntax.ts";

/** Tables of iptables-nft(8). */
export const filterFamilies = ["ip", "ip6"] as const;
export const filterTable = "filter";

export interface ListedFilter {
  readonly family: (typeof filterFamilies)[number];
  readonly objects: readonly unknown[];
}

interface ListedRule {
  readonly chain: string;
  readonly handle: number;
  readonly expr: readonly NftObject[];
}

interface ListedMatch {
  readonly op?: string;
  readonly left?: { readonly payload?: { readonly field?: string } };
  readonly right?: Ip | { readonly prefix?: { readonly addr: Ip; readonly len?: number } };
}

const forwardChain = "FORWARD";
const userChain = "DOCKER-USER";
const containerLinks = `${hostPrefix}*`;
/** Docker has this chain since version 28, together with the rules that close its bridges. */
const closingChain = "DOCKER-FORWARD";
const markIs = (mask: number, value: number) =>
  match("==", { "&": [{ meta: { key: "mark" } }, mask] }, value);
const isClosed = markIs(closedMark, closedMark);
const jump = { jump: { target: acceptChain } };

/** Returns the objects that this module reads. Other programs may keep thousands of rules in the table. */
export function relevantPart({ family, objects }: ListedFilter): ListedFilter {
  const names = [forwardChain, userChain, acceptChain];
  const signs = ["DOCKER", closingChain];
  const isRelevant = (object: unknown) => {
    const { chain, rule } = object as { chain?: { name: string }; rule?: ListedRule };
    return signs.includes(chain?.name ?? "") || names.includes(chain?.name ?? rule?.chain ?? "");
  };
  return { family, objects: objects.filter(isRelevant) };
}

/** Docker creates the chain DOCKER before it sets the policy, and DOCKER-USER afterwards. */
export function isDockers(filter: ListedFilter): boolean {
  return hasChain(filter, "DOCKER") || hasChain(filter, userChain);
}

export function closesBridges(filter: ListedFilter): boolean {
  return hasChain(filter, closingChain);
}

export function filtersForwarding(filter: ListedFilter): boolean {
  return hasChain(filter, forwardChain);
}

/** Returns the commands that bring the chain and its calls up to date; none if they are. */
export function filterCommands(
  filter: ListedFilter,
  desired: Pick<NodeDesired, "networks" | "publicRanges" | "isRaised">,
  closesNetworks = false,
): unknown[] {
  const accepts = isDockers(filter);
  if (!(closesNetworks || accepts) || !filtersForwarding(filter)) return filterRemoval(filter);
  const isEarly = closesNetworks && desired.isRaised;
  const wanted = [
    ...(isEarly && hasChain(filter, userChain) ? [[isClosed, { jump: { target: userChain } }]] : []),
    ...(closesNetworks ? [[isClosed, drop]] : []),
    ...(accepts ? acceptRules(filter, desired) : []),
  ];
  const isFilled = isDeepStrictEqual(rulesIn(filter, acceptChain).map(statementsOf), wanted);
  const chain = { ...place(filter), name: acceptChain };
  const fill = [
    { add: { chain } },
    { flush: { chain } },
    ...wanted.map((expr) => addition(filter, { chain: acceptChain, expr })),
  ];

  const rules = rulesIn(filter, forwardChain);
  const others = rules.filter((rule) => !isCall(rule));
  const end = others.find(isDefault);
  const start = isEarly ? others.find((rule) => !namesPool(rule, desired)) : end;
  const calls = [
    ...(closesNetworks ? [{ expr: [isClosed, jump], before: start }] : []),
    ...(accepts ? [{ expr: [markIs(outsideMark, 0), jump], before: end }] : []),
  ];
  const current = rules.flatMap((rule, index) =>
    isCall(rule)
      ? { expr: statementsOf(rule), before: rules.slice(index).find((each) => !isCall(each)) }
      : [],
  );
  const move = [
    ...calls.map(({ expr, before }) => addition(filter, { chain: forwardChain, expr }, before)),
    ...deletions(filter),
  ];
  return [...(isFilled ? [] : fill), ...(isDeepStrictEqual(current, calls) ? [] : move)];
}

/** Returns the commands that remove everything of Heddle. */
export function filterRemoval(filter: ListedFilter): unknown[] {
  const chain = { ...place(filter), name: acceptChain };
  return [
    ...deletions(filter),
    ...(hasChain(filter, acceptChain) ? [{ flush: { chain } }, { delete: { chain } }] : []),
  ];
}

/** A public address may lead to a container of another node, on a path that has none of Heddle's links. */
export function passingPools({
  networks,
  publicRanges = [],
}: Pick<NodeDesired, "networks" | "publicRanges">): Cidr[] {
  return publicRanges.length === 0 ? [] : networks.flatMap(({ pools }) => pools);
}

function acceptRules(
  { family }: ListedFilter,
  desired: Pick<NodeDesired, "networks" | "publicRanges">,
): NftObject[][] {
  const byLink = [containerLinks, tunnelLinks].flatMap((name) => [
    link("iifname", "==", name),
    link("oifname", "==", name),
  ]);
  const byAddress = passingPools(desired)
    .filter((pool) => cidrFamily(pool) === (family === "ip" ? 4 : 6))
    .flatMap((pool) => ["saddr", "daddr"].map((side) => match("==", field(family, side), cidrElement(pool))));
  return [...byLink, ...byAddress].map((each) => [each, accept]);
}

/** True for a rule that decides about all remaining packets, and for the chain in which ufw logs them as blocked. */
function isDefault(rule: ListedRule): boolean {
  const [first = {}] = statementsOf(rule);
  return (
    "accept" in first ||
    "drop" in first ||
    "reject" in first ||
    extensionOf(first) === "REJECT" ||
    /^ufw6?-after-logging-forward$/.test(targetOf(first) ?? "")
  );
}

/** True for a rule that applies only to destinations in a pool. */
function namesPool({ expr }: ListedRule, { networks }: Pick<NodeDesired, "networks">): boolean {
  return expr.some(({ match: { op, left, right } = {} }: { readonly match?: ListedMatch }) => {
    if (op !== "==" || left?.payload?.field !== "daddr") return false;
    const { addr, len = 128 } = (typeof right === "string" ? { addr: right } : right?.prefix) ?? {};
    const isWithin = (pool: Cidr) => addr && len >= cidrPrefix(pool) && cidrContains(pool, addr);
    return networks.some(({ pools }) => pools.some(isWithin));
  });
}

function isCall({ expr }: ListedRule): boolean {
  return expr.some((each) => targetOf(each) === acceptChain);
}

/** Deletes the calls of Heddle's chain. */
function deletions(filter: ListedFilter): unknown[] {
  const calls = rulesIn(filter, forwardChain).filter(isCall);
  return calls.map(({ chain, handle }) => ({
    delete: { rule: { ...place(filter), chain, handle } },
  }));
}

function addition(filter: ListedFilter, fields: Omit<ListedRule, "handle">, before?: ListedRule): unknown {
  const rule = { ...place(filter), ...fields };
  return before ? { insert: { rule: { ...rule, handle: before.handle } } } : { add: { rule } };
}

function place({ family }: ListedFilter): NftObject {
  return { family, table: filterTable };
}

function hasChain({ objects }: ListedFilter, name: string): boolean {
  return objects.some((object) => (object as { chain?: { name?: string } }).chain?.name === name);
}

function rulesIn({ objects }: ListedFilter, chain: string): ListedRule[] {
  return objects.flatMap((object) => {
    const { rule } = object as { rule?: ListedRule };
    return rule?.chain === chain ? [rule] : [];
  });
}

function statementsOf({ expr }: ListedRule): NftObject[] {
  return expr.filter((each) => !isCounter(each) && extensionOf(each) !== "comment");
}

/** iptables gives every rule a counter. */
function isCounter(statement: NftObject): boolean {
  return "counter" in statement;
}

function extensionOf({ xt }: { readonly xt?: { readonly name?: string } | null }): string | undefined {
  return xt?.name;
}

function targetOf({ jump }: { readonly jump?: { readonly target?: string } }): string | undefined {
  return jump?.target;
}
