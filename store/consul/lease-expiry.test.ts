import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { LeaseAges } from "./lease-expiry.ts";

const limits = { gapMaxMs: 5000, strayMs: 60_000 };
const ttlOf = (id: string) => (id === "stray" ? undefined : 10_000);

function polls(found: readonly (readonly [atMs: number, rows: Record<string, number>])[]): string[] {
  const ages = new LeaseAges(limits);
  return found.flatMap(([atMs, rows]) =>
    [...ages.observe(new Map(Object.entries(rows)), ttlOf, atMs).keys()].map((id) => `${atMs}: ${id}`),
  );
}

describe("lease sightings", () => {
  test("report a lease as overdue when it was unchanged for its TTL", () => {
    const rows = Array.from({ length: 12 }, (_, second) => [second * 1000, { a: 7 }] as const);
    expect(polls(rows)).toEqual(["10000: a", "11000: a"]);
  });

  test("count from the check that found the lease renewed", () => {
    const rows = Array.from(
      { length: 15 },
      (_, second) => [second * 1000, { a: second < 4 ? 7 : 9 }] as const,
    );
    expect(polls(rows)).toEqual(["14000: a"]);
  });

  test("start over after a long gap or a failed check", () => {
    const seconds = [0, 1, 2, 3, 4, 5, 11, 12, 15, 20];
    expect(polls(seconds.map((second) => [second * 1000, { a: 7 }] as const))).toEqual([]);
    const ages = new LeaseAges(limits);
    const poll = (second: number) => ages.observe(new Map([["a", 7]]), ttlOf, second * 1000).size;
    for (const second of [0, 4, 8]) expect(poll(second)).toBe(0);
    ages.forget();
    for (const second of [12, 16, 20]) expect(poll(second)).toBe(0);
    expect(poll(22)).toBe(1);
  });

  test("keep a key for a minute while its lease is not yet in the log", () => {
    const rows = Array.from({ length: 62 }, (_, second) => [second * 1000, { stray: 1 }] as const);
    expect(polls(rows)).toEqual(["60000: stray", "61000: stray"]);
  });

  test("never report a lease as overdue within its TTL after a renewal", async () => {
    const step = fc.record({ afterMs: fc.integer({ min: 1, max: 7000 }), renews: fc.boolean() });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 50 }), (steps) => {
        const ages = new LeaseAges(limits);
        let nowMs = 0;
        let renewedAtMs = 0;
        let index = 1;
        for (const { afterMs, renews } of steps) {
          if (renews) {
            // The renewal happens at some time between two checks.
            renewedAtMs = nowMs + afterMs / 2;
            index++;
          }
          nowMs += afterMs;
          const overdue = ages.observe(new Map([["a", index]]), ttlOf, nowMs);
          if (overdue.size > 0) expect(nowMs - renewedAtMs).toBeGreaterThanOrEqual(10_000);
        }
      }),
    );
  });
});
