/** Reads and writes the generated file `test/seconds.json`: the seconds of each test file that takes more than one, on two cores. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { projectRoot } from "./rules/source-files.ts";

export type Seconds = Readonly<Record<string, number>>;

const secondsPath = join(import.meta.dirname, "seconds.json");

export function recordedSeconds(): Seconds {
  return JSON.parse(readFileSync(secondsPath, "utf8")) as Seconds;
}

/** Keeps the seconds of the files that were not measured, and drops those of deleted files. */
export function recordSeconds(measured: ReadonlyMap<string, number>): void {
  const entries = [...new Map([...Object.entries(recordedSeconds()), ...measured])]
    .filter(([path, seconds]) => seconds > 1 && existsSync(join(projectRoot, path)))
    .toSorted(([a], [b]) => (a < b ? -1 : 1));
  writeFileSync(secondsPath, `${JSON.stringify(Object.fromEntries(entries), null, 2)}\n`);
}
