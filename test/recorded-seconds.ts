/** With `npm test -- --record`, writes the seconds of each file that passed into `test/plan.ts`. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Reporter, TestModule } from "vitest/node";

export const recordVariable = "HEDDLE_TEST_RECORD";
const planPath = join(import.meta.dirname, "plan.ts");

export class RecordedSeconds implements Reporter {
  onTestRunEnd(files: readonly TestModule[]): void {
    if (process.env[recordVariable] !== "1") return;
    const measured = files
      .filter((file) => file.state() === "passed")
      .map((file) => [file.relativeModuleId, secondsOf(file)] as const);
    writeFileSync(planPath, withSeconds(readFileSync(planPath, "utf8"), new Map(measured)));
  }
}

/** Includes the loading of the file, during which some files build their laboratory. */
export function secondsOf(file: TestModule): number {
  const { collectDuration, duration } = file.diagnostic();
  return Math.round((collectDuration + duration) / 1000);
}

/** A file without a row is a unit test, and gets one in `quick` if it takes more than a second. */
export function withSeconds(table: string, measured: ReadonlyMap<string, number>): string {
  const added = [...measured]
    .filter(([path, seconds]) => seconds > 1 && !table.includes(`"${path}"`))
    .map(([path, seconds]) => `    [${seconds}, "${path}"],\n`);
  return table
    .replace(/\[(\d+), "([^"]+)"/g, (_, seconds, path) => `[${measured.get(path) ?? seconds}, "${path}"`)
    .replace("  quick: [\n", (start) => start + added.join(""));
}
