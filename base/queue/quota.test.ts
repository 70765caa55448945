import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { Quota } from "./quota.ts";

/** Tries 20 concurrent creations in a table of 5. */
async function fill(fails: (attempt: number) => boolean) {
  const entries: number[] = [];
  const quota = new Quota(5, () => entries.length);
  let running = 0;
  let peak = 0;
  const create = async (attempt: number) => {
    if (entries.length >= 5) throw new Error("full");
    peak = Math.max(peak, ++running);
    await setImmediate();
    running--;
    if (fails(attempt)) throw new Error("failed");
    entries.push(attempt);
  };
  await Promise.allSettled(Array.from({ length: 20 }, (_, at) => quota.run(() => create(at))));
  return { entries, peak };
}

test("creations that fit run concurrently, and no others succeed", async () => {
  expect(await fill(() => false)).toEqual({ entries: [0, 1, 2, 3, 4], peak: 5 });
});

test("a failed creation leaves its place to the next one", async () => {
  expect((await fill((attempt) => attempt % 2 === 0)).entries).toEqual([1, 3, 5, 7, 9]);
});
