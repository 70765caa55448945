/**
 * The record of results in `.test-results/`, with a line of JSON for each run of a test file. Lines are only ever added, so
 * a later pass does not hide a failure. No edit voids a result; the verdict says how old the oldest one is.
 */
import { spawnSync } from "node:child_process";
import { appendFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { projectRoot } from "./rules/source-files.ts";

export interface Result {
  readonly path: string;
  /** As `currentCommit` returns it. */
  readonly commit: string;
  /** ISO 8601. */
  readonly at: string;
  readonly seconds: number;
  /** Empty if the file has passed. */
  readonly failures: readonly string[];
  /** The whole errors and the console output of a failed file. */
  readonly output?: string;
  /** The file ran alone after its failure (`test/second-run.ts`). If it has passed, that failure was a race. */
  readonly isSecondRun?: boolean;
}

export class Results {
  readonly #path: string;

  constructor(path = join(projectRoot, ".test-results/results.jsonl")) {
    this.#path = path;
  }

  add(result: Result): void {
    mkdirSync(dirname(this.#path), { recursive: true });
    // The line break comes first, so that a line which a power cut has torn costs no other.
    appendFileSync(this.#path, `\n${JSON.stringify(result)}`);
  }

  /** Returns the seconds of each file whose last run has passed. */
  passed(paths: readonly string[]): Map<string, number> {
    const passes = lastOf(this.#runsOf(paths)).filter(({ failures }) => failures.length === 0);
    return new Map(passes.map(({ path, seconds }) => [path, seconds]));
  }

  /** Returns every recorded failure of these files, and a last line that counts those that have passed. */
  verdict(paths: readonly string[], now = new Date(), commitsAfter = countCommitsAfter): string {
    const runs = this.#runsOf(paths);
    const passed = this.passed(paths);
    const failedRuns = runs.filter(({ failures }) => failures.length > 0);
    const races = failedRuns.filter((run) => {
      const next = runs.slice(runs.indexOf(run) + 1).find(({ path }) => path === run.path);
      return next?.isSecondRun && next.failures.length === 0;
    });
    const history = failedRuns.map((run) => {
      const { path, at, commit, failures } = run;
      const isRace = races.includes(run);
      const later = isRace ? ", and then passed alone" : passed.has(path) ? ", and passed later" : "";
      return `${isRace ? "RACE: " : ""}${path} failed at ${at.slice(0, 16).replace("T", " ")} UTC on ${commit}${later}:\n${failures.join("")}`;
    });
    const failed = new Set(failedRuns.map(({ path }) => path));
    const stillFailing = [...failed].filter((path) => !passed.has(path)).length;
    const remarks = [
      [stillFailing, "failed"],
      [paths.length - passed.size - stillFailing, "did not run"],
      [failed.size - stillFailing, "passed only after a failure"],
    ].flatMap(([count, what]) => (count === 0 ? [] : `; ${count} ${what}`));
    const raced = [...new Set(races.map(({ path }) => path))];
    if (raced.length > 0) remarks.push(`; races in ${raced.join(", ")}`);
    const [oldest] = lastOf(runs).toSorted((a, b) => Date.parse(a.at) - Date.parse(b.at));
    if (oldest) {
      const hours = ((now.getTime() - Date.parse(oldest.at)) / 3_600_000).toFixed(1);
      const commits = commitsAfter(oldest.commit);
      const distance = commits === undefined ? "" : ` and ${commits} commit${commits === 1 ? "" : "s"}`;
      remarks.push(`; the oldest result is ${hours} hours${distance} old (${oldest.commit})`);
    }
    return `${history.join("")}${passed.size} of ${paths.length} files passed${remarks.join("")}\n`;
  }

  #runsOf(paths: readonly string[]): Result[] {
    const lines = existsSync(this.#path) ? readFileSync(this.#path, "utf8").split("\n") : [];
    const selected = new Set(paths);
    return lines.flatMap(parsed).filter(({ path }) => selected.has(path));
  }
}

/** Ends in `-dirty` if files are edited, and is `unknown` without git. */
export function currentCommit(): string {
  return git("describe", "--always", "--dirty", "--exclude=*") ?? "unknown";
}

function countCommitsAfter(commit: string): number | undefined {
  const count = git("rev-list", "--count", `${commit.replace(/-dirty$/, "")}..HEAD`);
  return count === undefined ? undefined : Number(count);
}

function git(...args: readonly string[]): string | undefined {
  const { status, stdout } = spawnSync("git", args, { cwd: projectRoot, encoding: "utf8" });
  return status === 0 ? stdout.trim() : undefined;
}

function lastOf(runs: readonly Result[]): Result[] {
  return [...new Map(runs.map((run) => [run.path, run])).values()];
}

function parsed(line: string): Result[] {
  try {
    return [JSON.parse(line) as Result];
  } catch {
    return [];
  }
}
