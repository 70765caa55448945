/** The record of results, in a temporary folder. */
import { appendFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { type Result, Results } from "./results.ts";

const paths = ["a.test.ts", "b.test.ts", "c.test.ts"];
const failures = ["- c.test.ts > adds\n    expected 2\n"];
let folder: string;

const open = () => new Results(join(folder, "results.jsonl"));
const add = (path: string, rest: Partial<Result> = {}) =>
  open().add({ path, commit: "new", at: "2027-01-02T10:00:00Z", seconds: 7, failures: [], ...rest });
const verdict = () =>
  open().verdict(paths, new Date("2027-01-02T12:00:00Z"), (commit) => ({ new: 0, old: 12 })[commit]);

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "heddle-results-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

test("a result of an earlier commit counts, and the verdict gives the age of the oldest one", () => {
  expect(verdict()).toBe("0 of 3 files passed; 3 did not run\n");
  add("a.test.ts", { commit: "old", at: "2027-01-01T10:30:00Z" });
  add("b.test.ts");
  expect([...open().passed(paths)]).toEqual([
    ["a.test.ts", 7],
    ["b.test.ts", 7],
  ]);
  expect(verdict()).toBe(
    "2 of 3 files passed; 1 did not run; the oldest result is 25.5 hours and 12 commits old (old)\n",
  );
  add("a.test.ts");
  expect(verdict()).toContain("the oldest result is 2.0 hours and 0 commits old (new)");
});

test("without git, the verdict gives only the hours", () => {
  add("a.test.ts", { commit: "unknown" });
  expect(verdict()).toContain("the oldest result is 2.0 hours old (unknown)");
});

test("a failure is printed even after a later pass, and a later failure ends a pass", () => {
  add("c.test.ts", { failures, commit: "old", at: "2027-01-01T10:20:30Z" });
  for (const path of paths) add(path);
  expect(verdict()).toContain(`c.test.ts failed at 2027-01-01 10:20 UTC on old, and passed later:
- c.test.ts > adds
    expected 2
3 of 3 files passed; 1 passed only after a failure;`);
  add("c.test.ts", { failures });
  expect(verdict()).toContain("\n2 of 3 files passed; 1 failed;");
});

test("the verdict lists a failure as a race only if the second run has passed", () => {
  add("a.test.ts");
  for (const path of ["b.test.ts", "c.test.ts"]) add(path, { failures });
  add("b.test.ts", { failures, isSecondRun: true });
  add("c.test.ts", { isSecondRun: true });
  add("b.test.ts");
  expect(verdict().match(/^RACE.*/gm)).toEqual([
    "RACE: c.test.ts failed at 2027-01-02 10:00 UTC on new, and then passed alone:",
  ]);
  expect(verdict()).toContain("3 of 3 files passed; 2 passed only after a failure; races in c.test.ts;");
});

test("a torn line costs no other result", () => {
  add("a.test.ts");
  appendFileSync(join(folder, "results.jsonl"), '\n{"path":"b.t');
  add("c.test.ts");
  expect([...open().passed(paths).keys()]).toEqual(["a.test.ts", "c.test.ts"]);
});
