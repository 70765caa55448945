import { expect, test } from "vitest";
import { judgeFloor, judgeLevel } from "./level.ts";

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

/**
 * The tracked flows of a host under the light load, recorded every 2 s for one minute. The 51 DNS queries of every 20 s stay for
 * 30 s. The 30 connections of every minute stay for 10 s, and their VXLAN flows for 30 s.
 */
const recordedMinute = [
  115, 137, 180, 180, 180, 130, 123, 100, 100, 100, 151, 151, 151, 151, 151, 104, 87, 68, 68, 68, 120, 120,
  120, 120, 120, 70, 70, 69, 69, 68,
];

/** Returns runs of 40 minutes with 300 samples. They differ in their start, and in how far the rounds lag behind the clock. */
function runsWith(leakPerMinute: number): number[][] {
  return Array.from({ length: 600 }, (_, run) => {
    const pace = 1 - Math.floor(run / 60) / 2000;
    return Array.from({ length: 300 }, (_each, at) => {
      const seconds = (run % 60) + at * 8 * pace;
      return (recordedMinute[Math.floor(seconds / 2) % 30] ?? 0) + (leakPerMinute * at * 8) / 60;
    });
  });
}

const failures = (judge: typeof judgeLevel, runs: readonly number[][]) =>
  runs.filter((series) => !judge(series, (before) => Math.max(5, before * 0.05)).isLevel).length;

test("bursts of flows without a leak can move the median, but not the floor", () => {
  expect(failures(judgeLevel, runsWith(0))).toBeGreaterThan(0);
  expect(failures(judgeFloor, runsWith(0))).toBe(0);
});

test("the floor shows a leak of one flow per minute in every run", () => {
  const runs = runsWith(1);
  expect(failures(judgeFloor, runs)).toBe(runs.length);
});

test("one pause of the load does not lower the floor", () => {
  const series = Array.from({ length: 300 }, (_, at) => (at >= 160 && at < 165 ? 100 : 1500));
  expect(judgeFloor(series, () => 5).isLevel).toBe(true);
});
