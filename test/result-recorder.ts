/** Adds the result of each test file to the record (`test/results.ts`) while Vitest runs, so that an interrupted run keeps them. */
import type { Reporter, SerializedError, TestModule } from "vitest/node";
import { entriesOf, failuresOf } from "./failure-summary.ts";
import { Results } from "./results.ts";

/** For a run of whole files, `test/run.ts` sets this variable to the current commit. */
export const recordVariable = "HEDDLE_TEST_RECORD";

export class ResultRecorder implements Reporter {
  onTestModuleEnd(module: TestModule): void {
    if (!["passed", "failed"].includes(module.state())) return;
    const failures = module.ok() ? [] : failuresOf(module);
    if (!module.ok() && failures.length === 0) failures.push(`- ${module.relativeModuleId}\n`);
    record(module, secondsOf(module), failures);
  }

  /** An error outside of a test fails the file that it came from, or else every file of the run. */
  onTestRunEnd(modules: readonly TestModule[], unhandled: readonly SerializedError[]): void {
    for (const error of unhandled) {
      const origin = modules.filter(({ moduleId }) => moduleId === error["VITEST_TEST_PATH"]);
      // A worker that has crashed leaves its file unfinished.
      const unfinished = modules.filter((module) => ["queued", "pending"].includes(module.state()));
      const suspects = [origin, unfinished, modules].find((each) => each.length > 0) ?? [];
      for (const module of suspects) record(module, 0, entriesOf("outside of a test", [error]));
    }
  }
}

function record({ relativeModuleId: path }: TestModule, seconds: number, failures: readonly string[]): void {
  const commit = process.env[recordVariable];
  if (commit) new Results().add({ path, commit, at: new Date().toISOString(), seconds, failures });
}

/** Includes the loading of the file, during which some files build their laboratory. */
export function secondsOf(file: TestModule): number {
  const { collectDuration, duration } = file.diagnostic();
  return Math.round((collectDuration + duration) / 1000);
}
