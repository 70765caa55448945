/** Subtracts blocks from a range. Pure. */
import { type Cidr, cidrContainsCidr, cidrOverlaps, cidrPrefix, subnets } from "./cidr.ts";

/** Returns the fewest blocks that cover the rest, in order: at most one per bit of each hole. */
export function rangeWithout(range: Cidr, holes: readonly Cidr[]): Cidr[] {
  const inside = holes.filter((hole) => cidrOverlaps(hole, range));
  if (inside.length === 0) return [range];
  if (inside.some((hole) => cidrContainsCidr(hole, range))) return [];
  return [...subnets(range, cidrPrefix(range) + 1)].flatMap((half) => rangeWithout(half, inside));
}
