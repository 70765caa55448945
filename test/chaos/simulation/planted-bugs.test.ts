/** The simulation finds each bug that is planted, and finds it again with the same seed. */
import { expect, test } from "vitest";
import { type RunResult, simulate } from "./simulate.ts";
import type { PlantedBug } from "./simulation-state.ts";

const hunt = { seed: 1, steps: 1000 };
type Start = typeof hunt;
/** For a bug that an exam finds without random steps. */
const examOf = (seed: number): Start => ({ seed, steps: 0 });

/** Begins at a seed that has found the bug before. A change of the simulation then only makes the search longer. */
async function firstFailure(bug: PlantedBug, start: Start): Promise<RunResult | undefined> {
  for (let seed = start.seed; seed < start.seed + 300; seed++) {
    const result = await simulate({ ...start, seed, bug, pace: "minutes" });
    if (result.violation !== undefined) return result;
  }
  return undefined;
}

const plantedBugs: readonly [PlantedBug, RegExp, Start][] = [
  ["no fence", /is leased by|the kernels of/, examOf(2)],
  ["early reclaim", /is leased by|the kernels of/, hunt],
  ["blind return", /is leased by|the kernels of/, examOf(18)],
  ["unconfirmed journal", /is leased by|the kernels of/, examOf(6)],
  ["no witness", /a recovery begins|is leased by|the kernels of/, examOf(15)],
  ["false owner", /lost its interface, although nobody else has/, examOf(2)],
  ["no concession", /is leased by|the kernels of/, examOf(5)],
  ["endless rules", /the kernels of/, examOf(2)],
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
