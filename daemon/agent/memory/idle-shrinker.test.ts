import { expect, test } from "vitest";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { shrinkLimits, shrinkWhenIdle } from "./idle-shrinker.ts";

const { quietMs, quietCpuMsMax, shrinkGapMs, growthBytesMin, burstBytesMin, idleGapMs, heapBytesMax } =
  shrinkLimits;
const shrunkBytes = 40 * 2 ** 20;

function started() {
  const clock = new ManualClock();
  const state = { rss: 60 * 2 ** 20, heapUsed: 20 * 2 ** 20, cpuMs: 0, shrinks: 0, trims: 0 };
  const timer = shrinkWhenIdle(
    {
      cpuMs: () => state.cpuMs,
      memory: () => state,
      trim: () => state.trims++,
      shrink() {
        state.shrinks++;
        state.rss = shrunkBytes;
      },
    },
    clock,
  );
  return { clock, state, timer };
}

test("shrinkWhenIdle() shrinks in the first quiet moment, and not again without growth", async () => {
  const { clock, state } = started();
  await clock.advance(quietMs);
  expect(state.shrinks).toBe(1);
  state.rss += growthBytesMin - 1;
  await clock.advance(2 * idleGapMs);
  expect(state.shrinks).toBe(1);
});

test("shrinkWhenIdle() only trims while the process is busy", async () => {
  const { clock, state } = started();
  for (let round = 0; round < 60; round++) {
    state.cpuMs += quietCpuMsMax + 1;
    await clock.advance(quietMs);
  }
  expect([state.shrinks, state.trims]).toEqual([0, 2]);
  await clock.advance(quietMs);
  expect(state.shrinks).toBe(1);
});

test.each([
  ["a burst", burstBytesMin, shrinkGapMs],
  ["idle growth", growthBytesMin, idleGapMs],
])("shrinkWhenIdle() returns the memory of %s, but only after its gap", async (_, bytes, gapMs) => {
  const { clock, state } = started();
  await clock.advance(quietMs);
  state.rss += bytes;
  await clock.advance(gapMs - quietMs);
  expect(state.shrinks).toBe(1);
  await clock.advance(quietMs);
  expect(state.shrinks).toBe(2);
});

test("shrinkWhenIdle() keeps the optimized code of a process whose load keeps returning", async () => {
  const { clock, state } = started();
  await clock.advance(quietMs);
  state.rss += burstBytesMin;
  for (let burst = 0; burst < 10; burst++) {
    state.cpuMs += shrinkLimits.loadCpuMsMin + 1;
    await clock.advance(shrinkLimits.calmMs / 2);
  }
  expect(state.shrinks).toBe(1);
  await clock.advance(shrinkLimits.calmMs);
  expect(state.shrinks).toBe(2);
});

test("shrinkWhenIdle() leaves a large heap to V8", async () => {
  const { clock, state } = started();
  state.heapUsed = heapBytesMax + 1;
  await clock.advance(2 * shrinkGapMs);
  expect(state.shrinks).toBe(0);
});

test("shrinkWhenIdle() does nothing after cancel()", async () => {
  const { clock, state, timer } = started();
  await clock.advance(quietMs);
  state.rss += burstBytesMin;
  timer.cancel();
  await clock.advance(2 * shrinkGapMs);
  expect(state.shrinks).toBe(1);
});
