/** Adds the result of each test file to the record (`test/results.ts`) while Vitest runs, so that an interrupted run keeps them. */
import { writeFileSync } from "node:fs";
import type { UserConsoleLog } from "vitest";
import type { Reporter, SerializedError, TestModule, TestRunEndReason, Vitest } from "vitest/node";
import { entriesOf, failuresOf, outputOf } from "./failure-summary.ts";
import { type Result, Results } from "./results.ts";
import type { Outcome } from "./second-run.ts";

/** For a run of whole files, `test/run.ts` sets this variable to the current commit. */
export const recordVariable = "HEDDLE_TEST_RECORD";
/** Names the file that gets the `Outcome` of the run. */
export const outcomeVariable = "HEDDLE_TEST_OUTCOME";
/** Set while a failed file runs once more. */
export const secondRunVariable = "HEDDLE_TEST_SECOND_RUN";

const consoleCharactersMax = 20_000;

export class ResultRecorder implements Reporter {
  #vitest: Vitest | undefined;
  /** The end of the console output of each running file. */
  readonly #console = new Map<string, string>();
  readonly #failed: Outcome["failed"][number][] = [];

  onInit(vitest: Vitest): void {
    this.#vitest = vitest;
  }

  onUserConsoleLog({ taskId = "", content }: UserConsoleLog): void {
    const source = this.#vitest?.state.getReportedEntityById(taskId);
    const id = (source?.type === "module" ? source : source?.module)?.moduleId;
    if (id) this.#console.set(id, `${this.#console.get(id) ?? ""}${content}`.slice(-consoleCharactersMax));
  }

  onTestModuleEnd(module: TestModule): void {
    const logged = this.#console.get(module.moduleId) ?? "";
    this.#console.delete(module.moduleId);
    if (!["passed", "failed"].includes(module.state())) return;
    const seconds = secondsOf(module);
    if (module.ok()) {
      record(module, { seconds, failures: [] });
      return;
    }
    const failures = failuresOf(module);
    if (failures.length === 0) failures.push(`- ${module.relativeModuleId}\n`);
    const output = outputOf(module) + logged;
    this.#failed.push({ path: module.relativeModuleId, failures, output });
    record(module, { seconds, failures, output });
  }

  /** An error outside of a test fails the file that it came from, or else every file of the run. */
  onTestRunEnd(
    modules: readonly TestModule[],
    unhandled: readonly SerializedError[],
    reason: TestRunEndReason,
  ): void {
    // A worker that has crashed leaves its file unfinished.
    const unfinished = modules.filter((module) => ["queued", "pending"].includes(module.state()));
    for (const error of unhandled) {
      const origin = modules.filter(({ moduleId }) => moduleId === error["VITEST_TEST_PATH"]);
      const suspects = [origin, unfinished, modules].find((each) => each.length > 0) ?? [];
      const failures = entriesOf("outside of a test", [error]);
      for (const module of suspects) record(module, { seconds: 0, failures });
    }
    const isOrderly = reason !== "interrupted" && unhandled.length + unfinished.length === 0;
    const path = process.env[outcomeVariable];
    if (path) writeFileSync(path, JSON.stringify({ failed: this.#failed, isOrderly } satisfies Outcome));
  }
}

function record(
  { relativeModuleId: path }: TestModule,
  result: Pick<Result, "seconds" | "failures" | "output">,
): void {
  const commit = process.env[recordVariable];
  const second = process.env[secondRunVariable] ? { isSecondRun: true } : {};
  if (commit) new Results().add({ path, commit, at: new Date().toISOString(), ...result, ...second });
}

/** Includes the loading of the file, during which some files build their laboratory. */
export function secondsOf(file: TestModule): number {
  const { collectDuration, duration } = file.diagnostic();
  return Math.round((collectDuration + duration) / 1000);
}
