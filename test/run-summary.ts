/** Prints a line for each slow file, and ends a run with its result in a few sentences. */
import {
  MinimalReporter,
  type SerializedError,
  type TestModule,
  type TestRunEndReason,
  type TestSpecification,
} from "vitest/node";
import { entriesOf, failuresOf } from "./failure-summary.ts";
import type { PlannedFile } from "./plan.ts";
import { secondsOf } from "./result-recorder.ts";

const shownFromSeconds = 5;
const mainJob = "test/e2e/main-job.test.ts";

/** The base class prints the details of failures, and the console output of failed tests. */
export class RunSummary extends MinimalReporter {
  readonly #planned: ReadonlyMap<string, PlannedFile>;
  #startMs = 0;
  #total = 0;
  #ended = 0;
  #summary = "";

  constructor(planned: readonly PlannedFile[]) {
    super();
    this.#planned = new Map(planned.map((file) => [file.path, file]));
  }

  override onTestRunStart(files: readonly TestSpecification[]): void {
    super.onTestRunStart(files);
    this.#startMs = performance.now();
    this.#total = files.length;
    process.stdout.write(
      `Running ${count(files.length, "test file")}. Those that take ${shownFromSeconds} s or more are listed.\n`,
    );
  }

  /** Vitest prints causes only at the end, which an interrupted run never reaches. */
  override onTestModuleEnd(file: TestModule): void {
    const progress = `${++this.#ended}/${this.#total}`.padStart(7);
    const seconds = secondsOf(file);
    if (file.ok() && seconds < shownFromSeconds) return;
    process.stdout.write(
      `${progress}  ${file.ok() ? "ok  " : "FAIL"} ${`${seconds}`.padStart(4)} s  ${file.relativeModuleId}\n${failuresOf(file).join("")}`,
    );
  }

  override onTestRunEnd(
    files: readonly TestModule[],
    unhandled: readonly SerializedError[],
    reason: TestRunEndReason,
  ) {
    const inState = (state: "passed" | "failed") =>
      files.flatMap((file) => [...file.children.allTests(state)]).length;
    const broken = files.filter((file) => !file.ok());
    const passed = inState("passed");
    // A file can fail in its set-up, without a failed test.
    const failed = Math.max(inState("failed"), broken.length) + unhandled.length;
    const seconds = Math.round((performance.now() - this.#startMs) / 1000);
    const time = `${Math.floor(seconds / 60)} min ${seconds % 60} s`;
    const lines =
      failed === 0 && reason === "passed" && passed > 0
        ? [
            `${count(passed, "test")} in ${count(files.length, "file")} passed in ${time}.`,
            ...this.#scope(files),
          ]
        : [
            `The run ${reason === "interrupted" ? "was interrupted" : "failed"} after ${time}.`,
            ...broken.map((file) => `To run a failed file again: npm test -- ${file.relativeModuleId}`),
          ];
    if (passed + failed === 0 && reason === "passed") {
      lines.push("No test ran; check the pattern of -t.");
      process.exitCode = 1;
    }
    const failures = [...files.flatMap(failuresOf), ...entriesOf("outside of a test", unhandled)].join("");
    this.#summary = `${failures && `Failures:\n${failures}`}\n${lines.join("\n")}\n${passed} passed, ${failed} failed\n`;
    return super.onTestRunEnd(files, unhandled, reason);
  }

  /** Runs after the details of the failures. */
  override reportTestSummary(): void {
    process.stdout.write(this.#summary);
  }

  /** Explains a run of the whole tier `quick`, which is the first that a newcomer sees. */
  #scope(files: readonly TestModule[]): string[] {
    const ran = new Set(files.map(({ relativeModuleId }) => relativeModuleId));
    const isQuick = this.#planned.values().every(({ path, tier }) => ran.has(path) === (tier === "quick"));
    if (!isQuick || !files.some((file) => file.relativeModuleId === mainJob && file.state() === "passed"))
      return [];
    return [
      "Heddle works on this machine's kernel: containers on two simulated hosts got addresses and reached each other over VXLAN,",
      "DNS and a Consul client found their service, and a network policy refused a connection.",
      `\`npm run test:all\` also runs the other ${this.#planned.size - ran.size} files, with Docker, Kubernetes and upgrades.`,
    ];
  }
}

function count(number: number, noun: string): string {
  return `${number.toLocaleString("en")} ${noun}${number === 1 ? "" : "s"}`;
}
