/** Configuration of all tests. `test/run.ts` selects the tiers, and `npm run check` runs the project `rules`. */

import { join, relative } from "node:path";
import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { deadlineMs } from "./test/deadline.ts";
import { longBesideShort, spreadAmong } from "./test/file-order.ts";
import { type PlannedFile, plannedFiles } from "./test/plan.ts";
import { filesLeftOut } from "./test/prerequisites.ts";
import { ResultRecorder } from "./test/result-recorder.ts";
import { RunSummary } from "./test/run-summary.ts";
import { selectedTiers } from "./test/tiers.ts";

const planned = plannedFiles();
const selected = selectedTiers();
const runnable = planned.filter((file) => selected.includes(file.tier) && filesLeftOut([file]).size === 0);

/** `vi.mock` needs Vite's module runner. */
const withVite = { experimental: { viteModuleRunner: true } };

/** Most polls of a system test start a program, which takes its CPU time from the awaited change. */
const slowPolls = { expect: { poll: { timeout: deadlineMs, interval: 200 } } };

function projectOf(file: PlannedFile): string {
  if (file.isRule) return "rules";
  if (file.company) return file.company;
  if (!file.isUnit || file.tier !== "quick") return file.isMocking ? "mocking system" : "system";
  if (file.isMocking) return "mocking";
  return file.changesProcess ? "isolated" : "unit";
}

/** The projects of one group run side by side, and the groups one after the other. */
function project(name: string, groupOrder: number, settings: object = {}) {
  const include = runnable.filter((file) => projectOf(file) === name).map(({ path }) => path);
  return { test: { name, include, sequence: { groupOrder }, ...settings } };
}

export const unitProjects = [
  project("mocking", 3, withVite),
  project("isolated", 3),
  // Loading the modules again would take most of the time of these files.
  project("unit", 3, { isolate: false }),
];

class Sequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const seconds = new Map(planned.map((file) => [file.path, file.seconds]));
    const secondsOf = ({ moduleId }: TestSpecification) =>
      seconds.get(relative(import.meta.dirname, moduleId)) ?? 0;
    const longestFirst = files.toSorted((a, b) => secondsOf(b) - secondsOf(a));
    const system = longestFirst.filter(({ project }) => project.name.endsWith("system"));
    // The longest preferred file would otherwise take the CPU from the longest of all files.
    const preferred = longestFirst.filter(({ project }) => project.name === "preferred").toReversed();
    const mixed = spreadAmong(longBesideShort(system, secondsOf), preferred, secondsOf);
    // Files that share a process come last, and fill the gaps at the end.
    const isShared = ({ project }: TestSpecification) => Number(!project.config.isolate);
    return [...new Set([...mixed, ...longestFirst])].toSorted((a, b) => isShared(a) - isShared(b));
  }
}

export default defineConfig({
  test: {
    root: import.meta.dirname,
    projects: [
      project("alone", 1),
      project("idle", 1, { setupFiles: ["test/idle-priority.ts"] }),
      project("timed", 2, { maxWorkers: 2 }),
      project("preferred", 3, { setupFiles: ["test/preferred-group.ts"] }),
      project("system", 3, slowPolls),
      project("mocking system", 3, { ...withVite, ...slowPolls }),
      ...unitProjects,
      project("rules", 3),
    ],
    // Processes and not threads, so that setns(2) cannot affect another test.
    pool: "forks",
    // Node loads the sources itself, as it does for `cli/heddle`. Vite would transform each of them, and turn every use of
    // an import into the call of a getter.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    // Node strips types with WebAssembly, and V8 can crash when it frees that code while threads start and end.
    execArgv: ["--no-wasm-code-gc"],
    // Test files, and the threads and programs that they start, then need not strip the types again.
    env: { NODE_COMPILE_CACHE: join(import.meta.dirname, "node_modules/.cache/heddle") },
    // Vitest would keep the results of this run for the next one.
    cache: false,
    globalSetup: ["test/fresh-run.ts", "test/declared-programs.ts", "test/bundled.ts"],
    setupFiles: [
      "test/own-namespace.ts",
      "test/declared-features.ts",
      "test/wait-timeout.ts",
      "test/property-seed.ts",
      "test/healthy-ending.ts",
    ],
    reporters: [new ResultRecorder(), new RunSummary(planned.filter((file) => !file.isRule))],
    sequence: { sequencer: Sequencer },
    testTimeout: 300_000,
    hookTimeout: 300_000,
    expect: { poll: { timeout: deadlineMs } },
    // A system test uses about half a core, so four workers fill two cores.
    maxWorkers: 4,
  },
});
