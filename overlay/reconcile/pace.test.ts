import { describe, expect, test } from "vitest";
import { Pace } from "./pace.ts";

/** A pace after `n` passes of 1 ms, one every 20 ms, and the time it is then. */
function paceAfter(
  n: number,
  done: number,
  refused: number,
): { readonly pace: Pace; readonly nowMs: number } {
  const pace = new Pace();
  for (let i = 1; i <= n; i++) pace.passed(i * 20, 1, done, refused);
  return { pace, nowMs: n * 20 };
}

function delayAfter(n: number, done: number, refused = 0): number {
  const { pace, nowMs } = paceAfter(n, done, refused);
  return pace.delayMs(nowMs);
}

describe("Pace", () => {
  test("starts 10 ms after a change while passes are short", () => {
    expect(delayAfter(1, 1)).toBe(10);
  });

  test("pauses for as long as a long pass took, counted from its end", () => {
    const pace = new Pace();
    pace.passed(1000, 200, 1, 0);
    expect([1000, 1100, 1200, 9000].map((nowMs) => pace.delayMs(nowMs))).toEqual([200, 100, 10, 10]);
  });

  test("delays endless repairs increasingly, up to the maximum", () => {
    expect([50, 51, 52, 53, 90].map((n) => delayAfter(n, 1))).toEqual([10, 20, 40, 80, 10_000]);
  });

  test("returns to full speed after a pass without work, after some time, or when forgiven", () => {
    const idle = paceAfter(80, 1, 0);
    idle.pace.passed(idle.nowMs, 1, 0, 0);
    expect(idle.pace.delayMs(idle.nowMs)).toBe(10);
    const rested = paceAfter(80, 1, 0);
    rested.pace.passed(rested.nowMs + 60_000, 1, 1, 0);
    expect(rested.pace.delayMs(rested.nowMs + 60_000)).toBe(10);
    const { pace, nowMs } = paceAfter(80, 1, 1);
    pace.forgive();
    expect([pace.delayMs(nowMs), pace.retryMs()]).toEqual([10, undefined]);
  });

  test("counts repairs between two passes, and reports when another program undoes each", () => {
    const pace = new Pace();
    for (let i = 0; i < 50; i++) pace.repaired();
    expect(pace.isSlowed).toBe(false);
    pace.repaired();
    expect(pace.isSlowed).toBe(true);
    pace.passed(1000, 1, 0, 0);
    expect(pace.isSlowed).toBe(false);
  });

  test("retries refused operations less and less often, and still follows changes at full speed", () => {
    expect([1, 2, 3, 20].map((n) => paceAfter(n, 0, 1).pace.retryMs())).toEqual([100, 200, 400, 10_000]);
    expect(delayAfter(20, 0, 1)).toBe(10);
  });
});
