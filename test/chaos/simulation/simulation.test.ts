/**
 * The simulation finds nothing wrong, gives the same run for the same seed, and does find each bug that is planted.
 * `npm run chaos` runs more seeds and longer.
 */
import { expect, test } from "vitest";
import { type RunResult, simulate } from "./simulate.ts";
import type { PlantedBug } from "./simulation-state.ts";

/** Short runs for many seeds, longer runs to reach the planted bugs. */
const steps = 400;
const hunt = { seed: 1, steps: 1000 };
type Start = typeof hunt;
/** For a bug that an exam finds, after few random steps. */
const examOf = (seed: number): Start => ({ seed, steps: 30 });
const seeds = Array.from({ length: 200 }, (_, at) => at + 1);

/** Begins at a seed that has found the bug before. A change of the simulation then only makes the search longer. */
async function firstFailure(bug: PlantedBug, start: Start): Promise<RunResult | undefined> {
  for (let seed = start.seed; seed < start.seed + 300; seed++) {
    const result = await simulate({ ...start, seed, bug, pace: "minutes" });
    if (result.violation !== undefined) return result;
  }
  return undefined;
}

test(`no invariant is violated under any of ${seeds.length} seeds`, { timeout: 600_000 }, async () => {
  const done = { allocated: 0, written: 0, registered: 0, watched: 0, regained: 0, recovered: 0 };
  for (const seed of seeds) {
    const result = await simulate({ seed, steps, pace: "minutes" });
    expect(result.violation, `seed ${seed}:\n${result.trace.join("\n")}`).toBeUndefined();
    for (const what of ["allocated", "written", "registered", "watched", "regained", "recovered"] as const)
      done[what] += result.done[what];
  }
  expect(done.allocated).toBeGreaterThan(0.3 * seeds.length);
  expect(done.written).toBeGreaterThan(0.3 * seeds.length);
  expect(done.registered).toBeGreaterThan(0.3 * seeds.length);
  expect(done.watched).toBeGreaterThan(0.5 * seeds.length);
  expect(done.regained).toBeGreaterThan(0.05 * seeds.length);
  expect(done.recovered).toBeGreaterThan(0.01 * seeds.length);
});

test("no invariant is violated over the days that a real fabric takes to reclaim blocks of lost nodes", {
  timeout: 300_000,
}, async () => {
  for (const seed of [1, 2]) {
    const result = await simulate({ seed, steps, pace: "days" });
    expect(result.violation, `seed ${seed}:\n${result.trace.join("\n")}`).toBeUndefined();
  }
});

test("a seed gives the same run every time, and another seed another one", async () => {
  const one = await simulate({ seed: 7, steps });
  const again = await simulate({ seed: 7, steps });
  const other = await simulate({ seed: 8, steps });
  expect(again).toEqual(one);
  expect(other.digest).not.toBe(one.digest);
});

const plantedBugs: readonly [PlantedBug, RegExp, Start][] = [
  ["no fence", /is leased by|the kernels of/, examOf(31)],
  ["early reclaim", /is leased by|the kernels of/, hunt],
  ["blind return", /is leased by|the kernels of/, hunt],
  ["unconfirmed journal", /is leased by|the kernels of/, examOf(6)],
  ["endless rules", /the kernels of/, examOf(31)],
  ["renewal needs the disk", /the full disk of n\d has ended its lease/, examOf(9)],
  ["no quarantine", /away in quarantine/, examOf(6)],
  ["no fsync", /the restart of n\d lost the (lease|registration|deregistration)/, hunt],
  ["late resume", /shows kv\/|the watch of|the fabric converges/, hunt],
  ["no lease", /the lease of n\d ends/, hunt],
  ["forgotten entry", /the kernel of n\d is repaired|the fabric converges: the kernel/, hunt],
];

test.each(plantedBugs)("finds the planted bug: %s", { timeout: 600_000 }, async (bug, message, start) => {
  const found = await firstFailure(bug, start);
  expect(found?.violation).toMatch(message);
  const replayed = await simulate({ ...start, seed: found?.seed ?? 0, bug, pace: "minutes" });
  expect(replayed).toEqual(found);
});
