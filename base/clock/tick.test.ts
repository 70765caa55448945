import { expect, test } from "vitest";
import { delayToTick } from "./tick.ts";

/** Returns the start of each pass, if a pass takes 7 ms. */
function passes(intervalMs: number, firstMs: number, count: number): number[] {
  const starts = [firstMs];
  for (let atMs = firstMs; starts.length < count; starts.push(atMs))
    atMs += 7 + delayToTick(intervalMs, atMs + 7);
  return starts;
}

test("delayToTick() brings work that began at different times to the same moments", () => {
  const everySecond = passes(1000, 930, 40);
  for (const firstMs of [0, 250, 1777]) expect(everySecond).toContain(passes(2000, firstMs, 8).at(-1));
});

test("delayToTick() shortens an interval by a fifth at most, and hardly lengthens it", () => {
  for (const intervalMs of [500, 1000, 1500, 2000, 10_000])
    for (let nowMs = 0; nowMs < 2100; nowMs += 0.7) {
      const share = delayToTick(intervalMs, nowMs) / intervalMs;
      expect(share >= 0.8 && share <= 1.015, `${intervalMs} ms at ${nowMs}`).toBe(true);
    }
});

test("delayToTick() does not repeat a pass whose timer fired early", () => {
  expect(delayToTick(1000, 1009)).toBe(1011);
});

test.each([20, 250, 1200, 60_000])("delayToTick() leaves an interval of %i ms alone", (intervalMs) => {
  expect(delayToTick(intervalMs, 123)).toBe(intervalMs);
});
