import * as fc from "fast-check";
import { expect, test } from "vitest";
import { seeded } from "../../../fuzz/mutate.ts";
import { allKinds, atOnceMax, planFaults, printPlan } from "./plan.ts";
import { faultTargets, groupOf } from "./target-list.ts";

const forMs = 300_000;
const planOf = (seed: number) => planFaults(seeded(seed), faultTargets, forMs);

test("planFaults() returns the same plan for the same seed, and a different one for another", () => {
  expect(planOf(1)).toEqual(planOf(1));
  expect(printPlan(planOf(1))).not.toEqual(printPlan(planOf(2)));
});

test("planFaults() respects the concurrency limit, groups, fault-free periods and the end time", async () => {
  await fc.assert(
    fc.property(fc.nat(), (seed) => {
      const { faults, calms } = planOf(seed);
      expect(calms).toHaveLength(2);
      for (const fault of faults) {
        const standing = faults.filter(
          ({ atMs, lastsMs }) => atMs <= fault.atMs && fault.atMs <= atMs + lastsMs,
        );
        expect(standing.length).toBeLessThanOrEqual(atOnceMax);
        expect(new Set(standing.map(({ target }) => groupOf(target))).size).toBe(standing.length);
        const endMs = fault.atMs + fault.lastsMs;
        expect(endMs).toBeLessThanOrEqual(forMs);
        for (const { atMs, lastsMs } of calms)
          expect(endMs <= atMs || fault.atMs >= atMs + lastsMs).toBe(true);
      }
    }),
    { numRuns: 20 },
  );
});

test("planFaults() plans every kind about equally often", async () => {
  await fc.assert(
    fc.property(fc.nat(), (seed) => {
      const { faults } = planOf(seed);
      const counts = allKinds.map((kind) => faults.filter((fault) => fault.kind === kind).length);
      expect(Math.min(...counts)).toBeGreaterThan(2);
      expect(Math.max(...counts)).toBeLessThanOrEqual(2 * Math.min(...counts));
    }),
    { numRuns: 20 },
  );
});

test("planFaults() plans only the requested kinds", () => {
  const { faults } = planFaults(seeded(1), faultTargets, forMs, ["cut", "quorum"]);
  expect(new Set(faults.map(({ kind }) => kind))).toEqual(new Set(["cut", "quorum"]));
});
