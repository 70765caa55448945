/** A short run of the fuzzer of checks; `npm run fuzz -- checks` is the long one. */
import { expect, test } from "vitest";
import { fuzz } from "./fuzz.ts";

test("odd definitions and answers fail only their checks", { timeout: 300_000 }, async () => {
  const { failures, counts } = await fuzz("checks", { count: 4, seed: 1 });
  expect(failures).toEqual([]);
  for (const outcome of ["refused", "passing", "critical"])
    expect(counts[outcome], outcome).toBeGreaterThan(20);
});
