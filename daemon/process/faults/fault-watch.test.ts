import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { FabricError } from "../../../base/errors/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { crashLimits } from "../limits.ts";
import { crashProblem, endedProcesses } from "./crash-problems.ts";
import { FaultWatch } from "./fault-watch.ts";

const wordsIn = (problem: Problem | undefined) => problem && wordsOf(problem);

import { type Problem, wordsOf } from "../../../base/problems/index.ts";
import { worded } from "../../../test/fixtures/worded.ts";

const { calmMs, crashMemoryMs } = crashLimits;
const ignore = () => undefined;
let runDir: string;
let clock: ManualClock;
let errors: object[];

beforeEach(() => {
  runDir = mkdtempSync(join(tmpdir(), "heddle-faults-"));
  clock = new ManualClock();
  errors = [];
});
afterEach(() => rmSync(runDir, { recursive: true }));

/** A watch that is dropped without `stopping` stands for a killed process. */
function start(isUnattended = true): FaultWatch {
  const log = { debug: ignore, info: ignore, warn: ignore, error: (fields: object) => errors.push(fields) };
  return new FaultWatch({ role: "agent", runDir, log, clock, isUnattended });
}

function edit(change: object): void {
  const path = join(runDir, "agent.crashes");
  writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, "utf8")), ...change }));
}

test("the third crash is a problem, with their number and the last error", () => {
  start().failed(new TypeError("first"));
  start();
  const third = start();
  expect([third.crashes, third.crashProblem()]).toEqual([2, undefined]);
  third.failed(new RangeError("last\n    at somewhere"));
  expect(wordsIn(start().crashProblem())?.summary).toMatch(/crashed 3 times .*, last with RangeError: last$/);
  expect(wordsIn(start().crashProblem())?.summary).toMatch(
    /4 times .* without an error.* earlier with RangeError: last$/,
  );
});

test("stops and refused starts are no crashes, and a stop leaves no file", () => {
  for (let round = 0; round < 5; round++) {
    start().failedToStart(new FabricError("DNS_LISTEN_FAILED", "listen: the port is in use"));
    start().stopping();
  }
  expect(readdirSync(runDir)).toEqual([]);
});

test("a start that is refused in a terminal leaves no file, and hides no crash", () => {
  const refuse = () =>
    start(false).failedToStart(new FabricError("DNS_LISTEN_FAILED", "listen: the port is in use"));
  refuse();
  expect(readdirSync(runDir)).toEqual([]);
  start();
  refuse();
  expect(endedProcesses(runDir).map(worded)).toMatchObject([
    { summary: expect.stringContaining("crashed 1 time") },
  ]);
});

test.each([{ version: "0.0.1" }, { boot: "another" }, { crashesMs: "damaged" }])(
  "a record with %o is void",
  (change) => {
    for (let round = 0; round < 4; round++) start();
    edit(change);
    expect(start().crashes).toBe(0);
  },
);

test("the problem ends after the calm time, and returns with a further crash of the same day", () => {
  const problemAt = (nowMs: number, ...crashesMs: number[]) =>
    crashProblem("up", { version: "", crashesMs }, nowMs)?.code;
  expect(problemAt(calmMs, 0, 1, 2)).toBe("process-crashing");
  expect(problemAt(calmMs + 2, 0, 1, 2)).toBeUndefined();
  expect(problemAt(5 * calmMs, 0, 1, 2, 5 * calmMs)).toBe("process-crashing");
  expect(problemAt(crashMemoryMs + 2, 0, 1, 2, crashMemoryMs + 2)).toBeUndefined();
});

test("a process that does not run is a problem, unless it was stopped", () => {
  const summaries = () =>
    endedProcesses(runDir)
      .map(worded)
      .map(({ summary }) => summary);
  start().failedToStart(new FabricError("DNS_LISTEN_FAILED", "listen: the port is in use"));
  expect(summaries()).toEqual(["heddle agent does not run; its start failed: listen: the port is in use"]);
  start();
  expect(summaries()).toEqual([expect.stringMatching(/does not run; it has crashed 1 time .* SIGKILL/)]);
  start().stopping();
  expect(summaries()).toEqual([]);
});

test("a defect is a problem for the calm time, or until a restart if it left work unfinished", async () => {
  const watch = start();
  const defect = { action: "answer", error: Object.create(null), isUnfinished: false };
  for (let count = 0; count < 100; count++) watch.contained(defect);
  expect([watch.defects, errors.length, watch.defectProblem()?.code]).toEqual([100, 1, "process-defect"]);
  await clock.advance(calmMs);
  expect(watch.defectProblem()).toBeUndefined();
  watch.contained({ ...defect, isUnfinished: true });
  await clock.advance(calmMs);
  expect(wordsIn(watch.defectProblem())?.fix).toContain("systemctl restart heddle-agent");
});
