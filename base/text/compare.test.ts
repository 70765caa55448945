import { expect, test } from "vitest";
import { compareText, compareVersions } from "./compare.ts";

test("compareText() orders as sort() does", () => {
  const texts = ["b", "B", "a-b", "a", "[::1]", "10", "a", "ä"];
  expect(texts.toSorted(compareText)).toEqual(texts.toSorted());
});

test("compareVersions() orders each pair by its numbers", () => {
  const versions = ["", "0.2.0", "0.9.0", "0.10.0", "0.10.0-rc.1", "3.5", "3.5.9", "3.5.26", "3.6.0"];
  for (const [i, a] of versions.entries())
    for (const [j, b] of versions.entries())
      expect(Math.sign(compareVersions(a, b)), `${a} and ${b}`).toBe(Math.sign(i - j));
});
