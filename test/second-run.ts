/**
 * Runs each failed test file once more, alone. A file that passes then has found a *race*, in the product or in the test. The
 * run passes, because a landing of hundreds of files would otherwise fail most times, but the race is printed and recorded.
 */
import type { Result } from "./results.ts";

/** More failed files have a common cause, and their second runs would take too long. */
export const repeatedFilesMax = 3;

/** How a run of Vitest has ended. */
export interface Outcome {
  readonly failed: readonly Pick<Result, "path" | "failures" | "output">[];
  /** False after an interruption, or after an error outside of the tests, which may belong to any file. */
  readonly isOrderly: boolean;
}

export interface FirstRun {
  readonly status: number;
  /** Undefined if Vitest has not reached the end of the run. */
  readonly outcome: Outcome | undefined;
}

/** Returns the exit status of the whole run. `runAlone` returns that of one file. */
export function repeatFailed(
  { status, outcome }: FirstRun,
  runAlone: (path: string) => number,
  write: (text: string) => void,
): number {
  if (status !== 1 || !outcome?.isOrderly || outcome.failed.length === 0) return status;
  const { failed } = outcome;
  if (failed.length > repeatedFilesMax) {
    write(`No file runs again, because more than ${repeatedFilesMax} have failed.\n`);
    return status;
  }
  const races: typeof failed = failed.filter(({ path }) => {
    write(`\n${path} has failed, and runs once more, alone.\n`);
    return runAlone(path) === 0;
  });
  for (const { path, output = "" } of races) write(`\n===== RACE in ${path}: the first run =====\n${output}`);
  // CI systems show only the end of the output.
  write("\n");
  for (const file of failed) {
    const verdict = races.includes(file) ? "RACE: it failed, and then passed alone" : "FAILED twice";
    write(`${file.path}: ${verdict}\n${file.failures.join("")}`);
  }
  if (races.length < failed.length) return status;
  write("The run passes. Find the cause of each RACE; .test-results/results.jsonl keeps its output.\n");
  return 0;
}
