/** Finds the claims of different nodes that contain the same address. Pure. */
import { type Cidr, cidrFirst, cidrLast, cidrOverlaps, compareIp, hostCidr } from "../../base/addr/index.ts";
import type { BlockClaim, StaticClaim } from "../plan/claims.ts";

export type Claim = BlockClaim | StaticClaim;
export type Overlap = readonly [outer: Claim, inner: Claim];

export interface Conflict {
  /** The prefix that is claimed twice, or a network. */
  readonly about: string;
  readonly nodes: readonly string[];
  /** Explanation for display. */
  readonly why: string;
}

export function prefixOf(claim: Claim): Cidr {
  return "cidr" in claim ? claim.cidr : hostCidr(claim.ip);
}

/** True for a block that leaves out the address of the other claim. */
export function spares(outer: Claim, inner: Claim): boolean {
  return "reserved" in outer && "ip" in inner && outer.reserved.includes(inner.ip);
}

/** Prefixes are either nested or disjoint, so one pass in sorted order is enough. */
export function overlapsOf(claims: readonly Claim[]): readonly Overlap[] {
  const sorted = claims
    .map((claim) => ({ claim, cidr: prefixOf(claim) }))
    .sort(
      (a, b) =>
        compareIp(cidrFirst(a.cidr), cidrFirst(b.cidr)) || compareIp(cidrLast(b.cidr), cidrLast(a.cidr)),
    );
  const overlaps: Overlap[] = [];
  let around: typeof sorted = [];
  for (const next of sorted) {
    const inner = next.claim;
    around = around.filter(({ cidr }) => cidrOverlaps(cidr, next.cidr));
    for (const { claim: outer } of around) {
      if (outer.node !== inner.node && !spares(outer, inner)) overlaps.push([outer, inner]);
    }
    around.push(next);
  }
  return overlaps;
}
