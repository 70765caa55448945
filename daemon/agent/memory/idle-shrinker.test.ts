import { expect, test } from "vitest";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { shrinkLimits, shrinkWhenIdle } from "./idle-shrinker.ts";

const { quietMs, quietCpuMsMax, shrinkGapMs, growthBytesMin, heapBytesMax } = shrinkLimits;
const shrunkBytes = 40 * 2 ** 20;

function started() {
  const clock = new ManualClock();
  const state = { rss: 60 * 2 ** 20, heapUsed: 20 * 2 ** 20, cpuMs: 0, shrinks: 0 };
  const timer = shrinkWhenIdle(
    {
      cpuMs: () => state.cpuMs,
      memory: () => state,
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
  await clock.advance(3 * shrinkGapMs);
  expect(state.shrinks).toBe(1);
});

test("shrinkWhenIdle() waits while the process is busy", async () => {
  const { clock, state } = started();
  for (let round = 0; round < 60; round++) {
    state.cpuMs += quietCpuMsMax + 1;
    await clock.advance(quietMs);
  }
  expect(state.shrinks).toBe(0);
  await clock.advance(quietMs);
  expect(state.shrinks).toBe(1);
});

test("shrinkWhenIdle() shrinks a process that has grown, but only after the gap", async () => {
  const { clock, state } = started();
  await clock.advance(quietMs);
  state.rss += growthBytesMin;
  await clock.advance(shrinkGapMs - quietMs);
  expect(state.shrinks).toBe(1);
  await clock.advance(quietMs);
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
  state.rss += growthBytesMin;
  timer.cancel();
  await clock.advance(2 * shrinkGapMs);
  expect(state.shrinks).toBe(1);
});
