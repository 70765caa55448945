/** Warnings about configured address pools that overlap ranges used by this host. */
import { parseCidr } from "../../base/addr/index.ts";
import { type UsedRange, usesOf } from "../../ipam/index.ts";
import { usedRanges } from "./used-ranges.ts";

/**
 * Returns one sentence for each pool of which this host uses a part. Invalid pools are skipped; they are refused
 * elsewhere.
 */
export function poolWarnings(
  pools: readonly string[],
  used: readonly UsedRange[] = usedRanges(),
): readonly string[] {
  return pools.flatMap((text) => {
    const pool = parsed(text);
    if (pool === undefined) return [];
    const uses = usesOf(pool, used);
    // An address in use matters more than a route, which may lead to a reserved range.
    const use = uses.find(({ kind }) => kind !== "route") ?? uses[0];
    return use
      ? [`pool ${pool} overlaps ${use.use}: choose another range unless this one is set aside for containers`]
      : [];
  });
}

function parsed(text: string) {
  try {
    return parseCidr(text);
  } catch {
    return undefined;
  }
}
