import { expect, test } from "vitest";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { shrinkLimits, shrinkWhenIdle } from "./idle-shrinker.ts";

const { quietMs, shrinkGapMs, growthBytesMin, heapBytesMax } = shrinkLimits;
const shrunkBytes = 40 * 2 ** 20;

function started() {
  const clock = new ManualClock();
  const state = { rss: 60 * 2 ** 20, heapUsed: 20 * 2 ** 20, cpuShare: 0, shrinks: 0 };
  const timer = shrinkWhenIdle(
    {
      cpuMs: () => clock.monotonicMs() * state.cpuShare,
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

test("shrinkWhenIdle() shrinks in the first quiet second, and not again without growth", async () => {
  const { clock, state } = started();
  await clock.advance(quietMs);
  expect(state.shrinks).toBe(1);
  state.rss += growthBytesMin - 1;
  await clock.advance(3 * shrinkGapMs);
  expect(state.shrinks).toBe(1);
});

test("shrinkWhenIdle() waits while the process is busy", async () => {
  const { clock, state } = started();
  state.cpuShare = 0.1;
  await clock.advance(60 * quietMs);
  expect(state.shrinks).toBe(0);
  state.cpuShare = 0;
  await clock.advance(quietMs);
  expect(state.shrinks).toBe(1);
});

test("shrinkWhenIdle() shrinks a process that has grown, but only after the gap", async () => {
  const { clock, state } = started();
  await clock.advance(quietMs);
  state.rss += growthBytesMin;
  await clock.advance(shrinkGapMs);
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
