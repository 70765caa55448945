/** Removes nested blocks from a list. Two blocks are either nested or disjoint, so one pass in address order finds all. */
import { addressCount, type Cidr, cidrFamily, cidrFirst, cidrPrefix } from "./cidr.ts";
import { ipToBigInt } from "./ip.ts";

/** Returns the blocks that lie in no other one, each once and in their given order. Cost: O(n log n). */
export function outermostCidrs(cidrs: readonly Cidr[]): Cidr[] {
  const kept = new Set(cidrs);
  const sorted = [...kept]
    .map((cidr) => ({ cidr, first: ipToBigInt(cidrFirst(cidr)) }))
    .sort((a, b) => Number(a.first - b.first) || cidrPrefix(a.cidr) - cidrPrefix(b.cidr));
  const coveredBelow = { 4: 0n, 6: 0n };
  for (const { cidr, first } of sorted) {
    const family = cidrFamily(cidr);
    if (first < coveredBelow[family]) kept.delete(cidr);
    else coveredBelow[family] = first + addressCount(cidr);
  }
  return [...kept];
}
