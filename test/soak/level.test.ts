import { expect, test } from "vitest";
import { judgeLevel } from "./level.ts";

test.each<[string, boolean, (at: number) => number]>([
  ["a constant", true, () => 100],
  ["growth that ends in the first half", true, (at) => Math.min(at, 50)],
  ["a sawtooth", true, (at) => 100 + (at % 5) * 10],
  ["a peak at the end", true, (at) => (at === 99 ? 500 : 100)],
  ["a leak below a sawtooth", false, (at) => 100 + (at % 5) * 10 + at / 2],
])("%s is level: %s", (_, isLevel, valueAt) => {
  const series = Array.from({ length: 100 }, (_each, at) => valueAt(at));
  expect(judgeLevel(series, () => 5).isLevel).toBe(isLevel);
});
