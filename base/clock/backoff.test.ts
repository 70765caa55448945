import { expect, test } from "vitest";
import { Backoff, backoffMs } from "./backoff.ts";

test("delays double up to the maximum, and start again after a reset", () => {
  const backoff = new Backoff(100, 500);
  expect(Array.from({ length: 5 }, () => backoff.nextMs())).toEqual([100, 200, 400, 500, 500]);
  backoff.reset();
  expect(backoff.nextMs()).toBe(100);
});

test("backoffMs() stays within its bounds for any count", () => {
  expect([-1, 5000].map((doublings) => backoffMs(100, 500, doublings))).toEqual([100, 500]);
  expect(backoffMs(0, 500, 5000)).toBe(0);
});
