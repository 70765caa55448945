import { expect, test } from "vitest";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { RefreshPace, refreshPauseMaxMs } from "./refresh-pace.ts";

/** A refresh of the given duration, on a clock that only the refresh and the test advance. */
function fixture(tookMs: number) {
  const clock = new ManualClock();
  let aheadMs = 0;
  let runs = 0;
  const slow = {
    monotonicMs: () => clock.monotonicMs() + aheadMs,
    wallMs: () => clock.wallMs(),
    setTimer: clock.setTimer.bind(clock),
    sleep: clock.sleep.bind(clock),
  };
  const pace = new RefreshPace(slow, () => {
    runs += 1;
    aheadMs += tookMs;
  });
  return { clock, pace, runs: () => runs };
}

test("several requests in one turn cause one refresh in the next", async () => {
  const { pace, runs } = fixture(0);
  for (let n = 0; n < 3; n++) pace.schedule();
  expect(runs()).toBe(0);
  await pace.settled();
  pace.schedule();
  await pace.settled();
  expect(runs()).toBe(2);
});

test("after a long refresh the next one waits four times as long, up to the maximum", async () => {
  for (const [tookMs, restMs] of [
    [10, 40],
    [10_000, refreshPauseMaxMs],
  ] as const) {
    const { clock, pace, runs } = fixture(tookMs);
    pace.schedule();
    await pace.settled();
    pace.schedule();
    await clock.advance(restMs - 1);
    expect(runs()).toBe(1);
    await clock.advance(1);
    await pace.settled();
    expect(runs()).toBe(2);
  }
});
