/** The simulation finds nothing wrong, and gives the same run for the same seed. `npm run chaos` runs more seeds and longer. */
import { expect, test } from "vitest";
import { simulate } from "./simulate.ts";

const steps = 400;
const seeds = Array.from({ length: 200 }, (_, at) => at + 1);

test(`no invariant is violated under any of ${seeds.length} seeds`, { timeout: 600_000 }, async () => {
  const done = {
    allocated: 0,
    written: 0,
    registered: 0,
    watched: 0,
    regained: 0,
    recovered: 0,
    witnessed: 0,
  };
  for (const seed of seeds) {
    const result = await simulate({ seed, steps, pace: "minutes" });
    expect(result.violation, `seed ${seed}:\n${result.trace.join("\n")}`).toBeUndefined();
    for (const what of [
      "allocated",
      "written",
      "registered",
      "watched",
      "regained",
      "recovered",
      "witnessed",
    ] as const)
      done[what] += result.done[what];
  }
  expect(done.allocated).toBeGreaterThan(0.3 * seeds.length);
  expect(done.written).toBeGreaterThan(0.3 * seeds.length);
  expect(done.registered).toBeGreaterThan(0.3 * seeds.length);
  expect(done.watched).toBeGreaterThan(0.5 * seeds.length);
  expect(done.regained).toBeGreaterThan(0.05 * seeds.length);
  expect(done.recovered).toBeGreaterThan(0.01 * seeds.length);
  expect(done.witnessed).toBeGreaterThan(0.05 * seeds.length);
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
