import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { CheckStatus } from "./probes/probe.ts";
import { initialStatus, type StatusInput, type StatusPolicy, stepStatus, wakeAtMs } from "./status.ts";

const base: StatusPolicy = {
  successBeforePassing: 1,
  failuresBeforeWarning: 1,
  failuresBeforeCritical: 1,
  outputIntervalMs: 60_000,
};
const statuses: readonly CheckStatus[] = ["passing", "warning", "critical"];

/** Applies results one second apart and returns the status after each. */
function run(policy: StatusPolicy, initial: CheckStatus, results: readonly CheckStatus[]): CheckStatus[] {
  let state = initialStatus(policy, initial, 0);
  return results.map((status, index) => {
    const input: StatusInput = { kind: "result", status, output: status };
    state = stepStatus(policy, state, input, index * 1000).state;
    return state.status;
  });
}

const [p, w, c] = statuses as ["passing", "warning", "critical"];

describe("thresholds", () => {
  test.each<[string, Partial<StatusPolicy>, CheckStatus, CheckStatus[], CheckStatus[]]>([
    ["default: every result counts", {}, c, [p, w, c, p], [p, w, c, p]],
    ["the first success counts at once", { successBeforePassing: 3 }, c, [p], [p]],
    ["after a failure 3 successes pass", { successBeforePassing: 3 }, p, [c, p, p, p], [c, c, c, p]],
    ["a failure starts the successes anew", { successBeforePassing: 2 }, c, [c, p, c, p, p], [c, c, c, c, p]],
    ["a warning is a success", { successBeforePassing: 2 }, c, [c, w, p], [c, c, p]],
    [
      "the first failure counts at once",
      { failuresBeforeWarning: 3, failuresBeforeCritical: 3 },
      p,
      [c],
      [c],
    ],
    [
      "2 failures warn and 4 are critical",
      { failuresBeforeWarning: 2, failuresBeforeCritical: 4 },
      p,
      [p, c, c, c, c],
      [p, p, w, w, c],
    ],
    [
      "a success starts the failures anew",
      { failuresBeforeWarning: 2, failuresBeforeCritical: 2 },
      p,
      [p, c, p, c, c],
      [p, p, p, p, c],
    ],
    [
      "without its own threshold nothing warns",
      { failuresBeforeWarning: 3, failuresBeforeCritical: 3 },
      p,
      [p, c, c, c],
      [p, p, p, c],
    ],
  ])("%s", (_name, policy, initial, results, expected) => {
    expect(run({ ...base, ...policy }, initial, results)).toEqual(expected);
  });

  test("is critical after N consecutive failures, until M consecutive successes; the counters start full", async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 4 }),
        fc.integer({ min: 1, max: 4 }),
        fc.array(fc.constantFrom(p, c), { maxLength: 40 }),
        (successBeforePassing, failures, results) => {
          const policy = {
            ...base,
            successBeforePassing,
            failuresBeforeWarning: failures,
            failuresBeforeCritical: failures,
          };
          const seen = run(policy, c, results);
          let expected: CheckStatus = c;
          results.forEach((_, index) => {
            const all = (count: number, status: CheckStatus) =>
              results.slice(Math.max(0, index + 1 - count), index + 1).every((each) => each === status);
            if (all(failures, c)) expected = c;
            if (all(successBeforePassing, p)) expected = p;
            expect(seen[index]).toBe(expected);
          });
        },
      ),
    );
  });

  test("do not apply to a status that is set manually", () => {
    const policy = { ...base, successBeforePassing: 5 };
    const step = stepStatus(policy, initialStatus(policy, c, 0), { kind: "set", status: p, output: "" }, 1);
    expect(step.effects).toEqual([{ kind: "report", status: p, output: "" }]);
  });
});

describe("output", () => {
  test("without a status change is reported at most once per interval, and the last one is not lost", () => {
    let state = initialStatus(base, c, 0);
    const reports: [number, string][] = [];
    const feed = (input: StatusInput, nowMs: number) => {
      const step = stepStatus(base, state, input, nowMs);
      state = step.state;
      for (const effect of step.effects) if (effect.kind === "report") reports.push([nowMs, effect.output]);
    };
    for (let second = 0; second < 10; second += 1)
      feed({ kind: "result", status: p, output: `n${second}` }, second * 1000);
    expect(reports).toEqual([[0, "n0"]]);
    expect(wakeAtMs(base, state)).toBe(60_000);
    feed({ kind: "tick" }, 60_000);
    expect(reports).toEqual([
      [0, "n0"],
      [60_000, "n9"],
    ]);
    expect(wakeAtMs(base, state)).toBeUndefined();
  });

  test("is reported immediately together with a status change", () => {
    let state = initialStatus(base, c, 0);
    state = stepStatus(base, state, { kind: "result", status: p, output: "up" }, 0).state;
    const step = stepStatus(base, state, { kind: "result", status: c, output: "down" }, 1);
    expect(step.effects).toEqual([{ kind: "report", status: c, output: "down" }]);
  });
});

describe("TTL", () => {
  const policy = { ...base, ttlMs: 5000 };

  test("expires into critical with the last output, once", () => {
    let state = initialStatus(policy, c, 0);
    state = stepStatus(policy, state, { kind: "set", status: p, output: "ok" }, 1000).state;
    expect(wakeAtMs(policy, state)).toBe(6000);
    expect(stepStatus(policy, state, { kind: "tick" }, 5999).effects).toEqual([]);
    const step = stepStatus(policy, state, { kind: "tick" }, 6000);
    expect(step.effects).toEqual([
      { kind: "report", status: c, output: "TTL expired (last output before timeout follows): ok" },
    ]);
    expect(stepStatus(policy, step.state, { kind: "tick" }, 60_000).effects).toEqual([]);
  });

  test("continues from the time when the status was set", () => {
    const state = initialStatus(policy, p, 100_000, 4000);
    expect(wakeAtMs(policy, state)).toBe(101_000);
    const overdue = stepStatus(policy, initialStatus(policy, p, 100_000, 5000), { kind: "tick" }, 100_000);
    expect(overdue.effects).toEqual([{ kind: "report", status: c, output: "TTL expired" }]);
  });
});

describe("deregistration", () => {
  const policy = { ...base, deregisterAfterMs: 10_000 };

  test("is requested after the configured time in critical, and again until it happens", () => {
    let state = initialStatus(policy, c, 0);
    expect(stepStatus(policy, state, { kind: "tick" }, 9999).effects).toEqual([]);
    const step = stepStatus(policy, state, { kind: "tick" }, 10_000);
    expect(step.effects).toEqual([{ kind: "deregister" }]);
    state = step.state;
    expect(wakeAtMs(policy, state)).toBe(20_000);
  });

  test("starts over when the check leaves critical, but not after further failures", () => {
    let state = initialStatus(policy, c, 0);
    state = stepStatus(policy, state, { kind: "result", status: p, output: "" }, 9000).state;
    expect(wakeAtMs(policy, state)).toBeUndefined();
    state = stepStatus(policy, state, { kind: "result", status: c, output: "" }, 10_000).state;
    state = stepStatus(policy, state, { kind: "result", status: c, output: "" }, 19_000).state;
    expect(wakeAtMs(policy, state)).toBe(20_000);
  });
});

test("never reports the same status and output twice in a row", async () => {
  const input = fc.oneof(
    fc.record({
      kind: fc.constant("result" as const),
      status: fc.constantFrom(...statuses),
      output: fc.constantFrom("a", "b"),
    }),
    fc.record({
      kind: fc.constant("set" as const),
      status: fc.constantFrom(...statuses),
      output: fc.constantFrom("a", "b"),
    }),
    fc.record({ kind: fc.constant("tick" as const) }),
  );
  await fc.assert(
    fc.property(fc.array(fc.tuple(input, fc.nat(40_000))), (inputs) => {
      const policy = { ...base, failuresBeforeWarning: 2, failuresBeforeCritical: 3, ttlMs: 30_000 };
      let state = initialStatus(policy, c, 0);
      let nowMs = 0;
      let last = "";
      for (const [next, deltaMs] of inputs) {
        nowMs += deltaMs;
        const step = stepStatus(policy, state, next, nowMs);
        state = step.state;
        for (const effect of step.effects) {
          expect(JSON.stringify(effect)).not.toBe(last);
          last = JSON.stringify(effect);
        }
      }
    }),
  );
});
