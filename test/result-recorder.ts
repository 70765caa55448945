/** Adds the result of each test file to the record (`test/results.ts`) while Vitest runs, so that an interrupted run keeps them. */
import type { Reporter, SerializedError, TestModule } from "vitest/node";
import { entriesOf, failuresOf } from "./failure-summary.ts";
import { type Outcome, Results } from "./results.ts";
import type { TestFile } from "./test-files.ts";
import { TestedTree } from "./tested-tree.ts";

/** `test/run.ts` sets this variable for a run of whole files. */
export const recordVariable = "HEDDLE_TEST_RECORD";

/** A write looks at every file of the tree, so the results of short test files wait for each other. */
const batchSeconds = 5;

export class ResultRecorder implements Reporter {
  readonly #files: readonly TestFile[];
  readonly #results = process.env[recordVariable] === "1" ? new Results(new TestedTree()) : undefined;
  readonly #batch: [TestFile, Outcome][] = [];

  constructor(files: readonly TestFile[]) {
    this.#files = files;
  }

  onTestModuleEnd(module: TestModule): void {
    const file = this.#files.find(({ path }) => path === module.relativeModuleId);
    if (!file || !["passed", "failed"].includes(module.state())) return;
    const failures = module.ok() ? [] : failuresOf(module);
    if (!module.ok() && failures.length === 0) failures.push(`- ${file.path}\n`);
    this.#batch.push([file, { seconds: secondsOf(module), failures }]);
    const waiting = this.#batch.reduce((sum, [, { seconds }]) => sum + seconds, 0);
    if (!module.ok() || waiting >= batchSeconds) this.#results?.add(this.#batch.splice(0));
  }

  /** An error outside of a test fails the file that it came from, or else every file of the run. */
  onTestRunEnd(modules: readonly TestModule[], unhandled: readonly SerializedError[]): void {
    for (const error of unhandled) {
      const origin = modules.filter(({ moduleId }) => moduleId === error["VITEST_TEST_PATH"]);
      // A worker that has crashed leaves its file unfinished.
      const unfinished = modules.filter((module) => ["queued", "pending"].includes(module.state()));
      const suspects = [origin, unfinished, modules].find((each) => each.length > 0) ?? [];
      for (const file of this.#files)
        if (suspects.some(({ relativeModuleId }) => relativeModuleId === file.path))
          this.#batch.push([file, { seconds: 0, failures: entriesOf("outside of a test", [error]) }]);
    }
    this.#results?.add(this.#batch.splice(0));
  }
}

/** Includes the loading of the file, during which some files build their laboratory. */
export function secondsOf(file: TestModule): number {
  const { collectDuration, duration } = file.diagnostic();
  return Math.round((collectDuration + duration) / 1000);
}
