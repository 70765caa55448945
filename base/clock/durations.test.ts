import { describe, expect, test } from "vitest";
import { Durations, durationBoundsMs } from "./durations.ts";

describe("Durations", () => {
  test("counts each duration in the lowest class that includes it", () => {
    const durations = new Durations();
    for (const ms of [0.05, 0.1, 3, 20_000]) durations.note(ms);
    const counted = durationBoundsMs.flatMap((bound, at) => (durations.counts[at] ? [bound] : []));
    expect(counted).toEqual([0.1, 10]);
    expect(durations.counts[0]).toBe(2);
    expect(durations.counts.at(-1)).toBe(1);
    expect(durations).toMatchObject({ count: 4, minMs: 0.05, maxMs: 20_000 });
  });

  test("keeps what mean and deviation are computed from", () => {
    const durations = new Durations();
    for (const ms of [2, 4]) durations.note(ms);
    expect(durations).toMatchObject({ sumMs: 6, squareSumMs: 20 });
  });
});
