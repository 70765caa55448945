/** Four seeds of the comparison with and without the fast path; `npm run compare` runs more. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { Comparison } from "./comparison.ts";
import { compareSeed } from "./seeds.ts";

/** Each seed has a part that the cache must notice. */
const seeds = [
  [617, "uplink: bridge with br_netfilter"],
  [1285, "nft at egress: limit"],
  [157, "uplink: empty clsact"],
] as const;

let comparison: Comparison;

beforeAll(async () => {
  comparison = await Comparison.open();
}, 300_000);
afterAll(() => comparison?.dispose());

test("the cache serves a host with only known parts, and changes nothing", { timeout: 600_000 }, async () => {
  const { failure, hits } = await compareSeed(comparison, 6);
  expect(failure).toBe("");
  expect(hits).toBeGreaterThan(1000);
});

test.each(seeds)(
  "the cache changes nothing on the host of seed %i, with %s",
  { timeout: 600_000 },
  async (seed, part) => {
    const { failure, parts } = await compareSeed(comparison, seed);
    expect(failure).toBe("");
    expect(parts).toContain(part);
  },
);
