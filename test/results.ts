/**
 * The record of results: one file per tree (`test/tested-tree.ts`) in `.test-results/`, with a line of JSON for each run of a
 * test file. Lines are only ever added, so a later pass does not hide a failure.
 */
import { appendFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { projectRoot } from "./rules/source-files.ts";
import type { TestFile } from "./test-files.ts";
import type { TestedTree } from "./tested-tree.ts";

export interface Outcome {
  readonly seconds: number;
  /** Empty if the file has passed. */
  readonly failures: readonly string[];
}

interface Result extends Outcome {
  readonly path: string;
  readonly extras: string;
  readonly at: string;
}

export class Results {
  readonly #tree: TestedTree;
  readonly #folder: string;

  constructor(tree: TestedTree, folder = join(projectRoot, ".test-results")) {
    this.#tree = tree;
    this.#folder = folder;
  }

  /** Leaves out the files whose inputs were edited during the run, because their results belong to neither tree. */
  add(outcomes: readonly (readonly [TestFile, Outcome])[], at = new Date()): void {
    const isUnedited = this.#tree.unedited();
    const lines = outcomes
      .filter(([file]) => isUnedited(file))
      .map(([file, outcome]) => {
        const result = { path: file.path, extras: this.#tree.extrasOf(file), at, ...outcome };
        // The line break comes first, so that a line which a power cut has torn costs no other.
        return `\n${JSON.stringify(result)}`;
      });
    mkdirSync(this.#folder, { recursive: true });
    appendFileSync(this.#path, lines.join(""));
  }

  /** Returns the seconds of each file whose last run has passed. */
  passed(files: readonly TestFile[]): Map<string, number> {
    return new Map(
      this.#runsOf(files).flatMap(([path, runs]) => {
        const last = runs.at(-1);
        return last?.failures.length === 0 ? [[path, last.seconds]] : [];
      }),
    );
  }

  /** Returns every recorded failure of these files, and a last line that counts those that have passed. */
  verdict(files: readonly TestFile[]): string {
    const passed = this.passed(files);
    const failed = this.#runsOf(files).filter(([, runs]) => runs.some(({ failures }) => failures.length > 0));
    const history = failed.flatMap(([path, runs]) =>
      runs
        .filter(({ failures }) => failures.length > 0)
        .map(({ at, failures }) => {
          const later = passed.has(path) ? ", and passed later" : "";
          return `${path} failed at ${at.slice(0, 16).replace("T", " ")} UTC${later}:\n${failures.join("")}`;
        }),
    );
    const stillFailing = failed.filter(([path]) => !passed.has(path)).length;
    const remarks = [
      [stillFailing, "failed"],
      [files.length - passed.size - stillFailing, "did not run"],
      [failed.length - stillFailing, "passed only after a failure"],
    ].flatMap(([count, what]) => (count === 0 ? [] : `; ${count} ${what}`));
    return `${history.join("")}${passed.size} of ${files.length} files passed on this tree (${this.#tree.hash})${remarks.join("")}\n`;
  }

  get #path(): string {
    return join(this.#folder, `${this.#tree.hash}.jsonl`);
  }

  #runsOf(files: readonly TestFile[]): (readonly [path: string, runs: readonly Result[]])[] {
    const lines = existsSync(this.#path) ? readFileSync(this.#path, "utf8").split("\n") : [];
    const byPath = Map.groupBy(lines.flatMap(parsed), ({ path }) => path);
    return files.flatMap((file) => {
      const runs = byPath.get(file.path);
      if (!runs) return [];
      const extras = this.#tree.extrasOf(file);
      return [[file.path, runs.filter((run) => run.extras === extras)] as const];
    });
  }
}

function parsed(line: string): Result[] {
  try {
    return [JSON.parse(line) as Result];
  } catch {
    return [];
  }
}
