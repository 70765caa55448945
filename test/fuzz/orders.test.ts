/** One random order; `npm run fuzz -- orders` runs more. */
import { expect, test } from "vitest";
import { fuzz } from "./fuzz.ts";

test("after every route and command in a random order, the fabric does its main job", {
  timeout: 600_000,
}, async () => {
  const { failures, counts } = await fuzz("orders", { count: 1, seed: 1 });
  expect(failures).toEqual([]);
  // Many routes only say that Heddle does not support them.
  expect(counts["served routes"]).toBeGreaterThan(150);
  expect(counts["successful commands"]).toBeGreaterThan(70);
});
