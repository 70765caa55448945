import { describe, expect, test } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { BurstCache } from "./burst-cache.ts";
import { fanoutLimits } from "./limits.ts";

describe("BurstCache", () => {
  test("keeps a value for sharedMs, in every burst", async () => {
    const clock = new ManualClock();
    const cache = new BurstCache<number>(clock);
    for (const burst of [1, 2]) {
      cache.set("a", burst, 10);
      await clock.advance(fanoutLimits.sharedMs - 1);
      expect(cache.get("a")).toBe(burst);
      await clock.advance(1);
      expect(cache.get("a")).toBeUndefined();
    }
  });

  test("drops the oldest values beyond sharedBytesMax, and counts a replaced value once", () => {
    const cache = new BurstCache<string>(new ManualClock());
    for (const key of ["a", "b", "c", "c"]) cache.set(key, key, 0.4 * fanoutLimits.sharedBytesMax);
    expect(["a", "b", "c"].map((key) => cache.get(key))).toEqual([undefined, "b", "c"]);
  });
});
