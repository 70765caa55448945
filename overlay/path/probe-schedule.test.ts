import * as fc from "fast-check";
import { expect, test } from "vitest";
import { budgetLimits, ProbeBudget, type Prober } from "./probe-budget.ts";
import { ProbeSchedule } from "./probe-schedule.ts";

const { probeBytesMax, lateProbeBytesMin } = budgetLimits;
const probeBytes = 1000;

function node() {
  let nowMs = 0;
  const budget = new ProbeBudget({ monotonicMs: () => nowMs });
  const prober = (name: Prober, targets: number) => {
    const schedule = new ProbeSchedule<number, "all">(name, budget);
    for (let target = 0; target < targets; target++) schedule.place(target, "all");
    return (share = targets) => {
      const served: number[] = [];
      const probe = (target: number) => {
        schedule.spend(probeBytes);
        served.push(target);
        return 1;
      };
      schedule.beginInterval();
      schedule.serve("all", { share, probe });
      return served;
    };
  };
  return { budget, prober, wait: (ms: number) => (nowMs += ms) };
}

test("the targets of a queue take turns, each at most once per interval", () => {
  const interval = node().prober("mesh", 3);
  expect([interval(2), interval(2), interval(5)]).toEqual([
    [0, 1],
    [2, 0],
    [1, 2, 0],
  ]);
});

test("three probers soon keep within one budget, and each gets what it wants of a third", async () => {
  const demand = fc.integer({ min: 0, max: 600 });
  await fc.assert(
    fc.property(fc.tuple(demand, demand, demand), (demands) => {
      const { prober } = node();
      const intervals = (["monitor", "direct", "mesh"] as const).map((name, at) =>
        prober(name, demands[at] ?? 0),
      );
      const run = () => intervals.map((interval) => interval().length * probeBytes);
      for (let interval = 0; interval < 3; interval++) run();
      const spent = run();
      expect(spent.reduce((sum, bytes) => sum + bytes)).toBeLessThanOrEqual(probeBytesMax + 3 * probeBytes);
      for (const [at, bytes] of spent.entries())
        expect(bytes).toBeGreaterThanOrEqual(Math.min(probeBytesMax / 3, (demands[at] ?? 0) * probeBytes));
    }),
  );
});

test("late answers of one prober slow all of them down, until 20 s after the last one", () => {
  const { budget, prober, wait } = node();
  const interval = prober("monitor", 1000);
  const bytes = () => interval().length * probeBytes;
  budget.noteLate();
  expect(bytes()).toBe(probeBytesMax / 2);
  for (let late = 0; late < 10; late++) budget.noteLate();
  expect(bytes()).toBe(lateProbeBytesMin);
  wait(20_000);
  expect(bytes()).toBe(probeBytesMax);
});
