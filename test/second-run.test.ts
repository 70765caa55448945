import { expect, test } from "vitest";
import { type FirstRun, repeatedFilesMax, repeatFailed } from "./second-run.ts";

function failedRun(...paths: readonly string[]) {
  const failed = paths.map((path) => ({
    path,
    failures: [`- ${path} > adds\n`],
    output: `log of ${path}\n`,
  }));
  return { status: 1, outcome: { failed, isOrderly: true } };
}

/** Files whose names begin with `broken` fail again. */
function repeat(first: FirstRun) {
  const repeated: string[] = [];
  let text = "";
  const runAlone = (path: string) => {
    repeated.push(path);
    return Number(path.startsWith("broken"));
  };
  const status = repeatFailed(first, runAlone, (more) => {
    text += more;
  });
  return { status, repeated, text };
}

test("a file that passes alone lets the run pass, and is printed as a race with its first output", () => {
  const { status, repeated, text } = repeat(failedRun("a", "b"));
  expect([status, repeated]).toEqual([0, ["a", "b"]]);
  expect(text).toContain("RACE in a: the first run =====\nlog of a\n");
  expect(text).toContain("b: RACE: it failed, and then passed alone\n- b > adds\nThe run passes.");
});

test("a file that fails twice fails the run, also beside a race", () => {
  const { status, repeated, text } = repeat(failedRun("broken", "a"));
  expect([status, repeated]).toEqual([1, ["broken", "a"]]);
  expect(text).toContain("broken: FAILED twice\n- broken > adds\na: RACE");
  expect(text).not.toContain("The run passes");
});

test.each<[string, FirstRun]>([
  ["a run that has passed", { ...failedRun(), status: 0 }],
  ["many failed files", failedRun(...Array.from({ length: repeatedFilesMax + 1 }, (_, at) => `f${at}`))],
  ["an unhandled error", { status: 1, outcome: { ...failedRun("a").outcome, isOrderly: false } }],
  ["a failure without a failed file", failedRun()],
  ["a crash of Vitest", { status: 1, outcome: undefined }],
  ["a signal", { ...failedRun("a"), status: 137 }],
])("nothing runs again after %s, and the status stays", (_, first) => {
  expect(repeat(first)).toMatchObject({ status: first.status, repeated: [] });
});
