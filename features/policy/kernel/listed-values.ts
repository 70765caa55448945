/**
 * Turns the address ranges and port numbers of a rule into lookups in plain sets, one per prefix length. A set with the
 * flag `interval` would be simpler, but nft reads all elements of all such sets before it changes any element of any table.
 *
 * Cost: one element per range or exception, and at most 30 per range of ports. The number of rules follows the prefix
 * lengths, not the values.
 */
import {
  addressCount,
  type Cidr,
  cidrFamily,
  cidrFirst,
  cidrPrefix,
  type Family,
  familyBits,
  ipFromBigInt,
  ipToBigInt,
  outermostCidrs,
} from "../../../base/addr/index.ts";
import { families } from "../../../overlay/index.ts";
import { allPorts, type PortRange } from "../../../policy/index.ts";
import { type Clause, inSlices } from "./filter-chain.ts";
import type { Selected } from "./filter-table.ts";

/** Without a family, it can match packets of both. */
export interface Match extends Clause {
  readonly family?: Family;
}

export interface RangeMatch extends Match {
  /** False for an exception: no later match of the list counts for its packets. */
  readonly isAllowed: boolean;
}

export interface Block {
  readonly cidr: Cidr;
  readonly except: readonly Cidr[];
}

/** Returns the match of the packets whose fields are in the selection. */
export type LookUp = (selected: Selected, fields: string, set: string) => Clause;

/** Up to so many values get a rule each. */
export const separateRulesMax = 3;

/** Every change of a network compiles all policies again. */
const deciding = new WeakMap<readonly Block[], readonly ReturnType<typeof decidingRanges>[]>();

/** Returns matches of which the first decides: the longest prefixes come first. */
export function rangeMatches(blocks: readonly Block[], side: string, lookUp: LookUp): readonly RangeMatch[] {
  if (blocks.length === 0) return [];
  const known = deciding.getOrInsertComputed(blocks, () =>
    families.map(({ family }) => decidingRanges(blocks.filter(({ cidr }) => cidrFamily(cidr) === family))),
  );
  return families.flatMap(({ family, ip }, i) => {
    const classes = Map.groupBy(known[i] ?? [], ({ prefix, isAllowed }) => 2 * prefix + Number(isAllowed));
    return [...classes]
      .sort(([a], [b]) => b - a)
      .flatMap(([key, alike]) => {
        const cidrs = alike.map(({ cidr }) => cidr);
        const clauses = prefixClauses(family, `${ip} ${side}`, key >> 1, cidrs, lookUp);
        return clauses.map((clause) => ({ ...clause, family, isAllowed: key % 2 === 1 }));
      });
  });
}

function prefixClauses(
  family: Family,
  field: string,
  prefix: number,
  cidrs: readonly Cidr[],
  lookUp: LookUp,
): readonly Clause[] {
  if (prefix === 0) return [{ text: `meta nfproto ipv${family}` }];
  if (cidrs.length <= separateRulesMax) return cidrs.map((cidr) => ({ text: `${field} ${cidr}` }));
  const bits = BigInt(familyBits(family));
  const mask = ipFromBigInt(family, (1n << bits) - (1n << (bits - BigInt(prefix))));
  return inSlices(cidrs.map(cidrFirst)).map((values) =>
    lookUp({ kind: "ranges", values }, `${field} & ${mask}`, `ranges${family}`),
  );
}

/**
 * Returns the ranges of one family that are judged otherwise than the next larger one. An address is allowed if more blocks
 * contain it than exceptions do, because an exception holds only for its own block.
 */
function decidingRanges(blocks: readonly Block[]) {
  const changes = new Map<Cidr, number>();
  for (const { cidr, except } of blocks) {
    changes.set(cidr, (changes.get(cidr) ?? 0) + 1);
    if (except.length === 0) continue;
    for (const each of outermostCidrs(except)) changes.set(each, (changes.get(each) ?? 0) - 1);
  }
  const sorted = [...changes]
    .map(([cidr, change]) => ({ cidr, change, first: ipToBigInt(cidrFirst(cidr)), prefix: cidrPrefix(cidr) }))
    .sort((a, b) => (a.first === b.first ? a.prefix - b.prefix : a.first < b.first ? -1 : 1));
  const around: { readonly end: bigint; readonly count: number }[] = [];
  return sorted.flatMap(({ cidr, change, first, prefix }) => {
    around.length = around.findLastIndex(({ end }) => first < end) + 1;
    const outside = around.at(-1)?.count ?? 0;
    const count = outside + change;
    around.push({ end: first + addressCount(cidr), count });
    return count > 0 === outside > 0 ? [] : { cidr, prefix, isAllowed: count > 0 };
  });
}

type Span = Pick<PortRange, "first" | "last">;

/** Returns alternative matches. */
export function portMatches(ports: readonly PortRange[], lookUp: LookUp): readonly Clause[] {
  return [...Map.groupBy(ports, ({ protocol }) => protocol)].flatMap(([protocol, ofProtocol]) => {
    const spans = merged(ofProtocol);
    if (spans.some(({ first, last }) => first === allPorts.first && last === allPorts.last))
      return { text: `meta l4proto ${protocol}` };
    const field = `${protocol} dport`;
    const bySize = Map.groupBy(spans.flatMap(aligned), ({ first, last }) => last - first + 1);
    if (spans.length <= Math.max(separateRulesMax, bySize.size))
      return spans.map(({ first, last }) => ({ text: `${field} ${first}${first < last ? `-${last}` : ""}` }));
    return [...bySize].flatMap(([size, alike]) =>
      inSlices(alike.map(({ first }) => `${first}`)).map((values) =>
        lookUp({ kind: "numbers", values }, `${field} & ${allPorts.last + 1 - size}`, "numbers"),
      ),
    );
  });
}

function merged(ranges: readonly PortRange[]): readonly Span[] {
  const result: { first: number; last: number }[] = [];
  for (const { first, last } of ranges.toSorted((a, b) => a.first - b.first)) {
    const before = result.at(-1);
    if (before && first <= before.last + 1) before.last = Math.max(before.last, last);
    else result.push({ first, last });
  }
  return result;
}

/** Divides a span into the largest ones that a mask can match. */
function aligned({ first, last }: Span): readonly Span[] {
  const spans: Span[] = [];
  for (let at = first, size = 1; at <= last; at += size) {
    size = 1;
    while (at % (2 * size) === 0 && at + 2 * size - 1 <= last) size *= 2;
    spans.push({ first: at, last: at + size - 1 });
  }
  return spans;
}
