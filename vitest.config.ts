/** Configuration of `npm test`, and of the rules that `npm run check` runs. The other suites derive theirs from it. */
import { join } from "node:path";
import { defineConfig } from "vitest/config";
import { FailureSummary } from "./test/failure-summary.ts";
import { LongestFirst, SlowestFiles } from "./test/order.ts";
import { testFiles } from "./test/test-files.ts";

export const files = testFiles();

/** `vi.mock` needs Vite's module runner. */
const withVite = { experimental: { viteModuleRunner: true } };

export const unitProjects = [
  { test: { name: "mocking", include: files.mockingUnit, ...withVite } },
  { test: { name: "isolated", include: files.isolatedUnit } },
  { test: { name: "unit", include: files.sharedUnit, isolate: false } },
];

export default defineConfig({
  test: {
    root: import.meta.dirname,
    projects: [
      { test: { name: "system", include: files.system } },
      { test: { name: "mocking system", include: files.mockingSystem, ...withVite } },
      ...unitProjects,
      { test: { name: "rules", include: ["test/rules/**/*.test.ts"] } },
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
    globalSetup: ["test/declared-programs.ts", "test/bundled.ts"],
    setupFiles: ["test/own-namespace.ts", "test/wait-timeout.ts", "test/property-seed.ts"],
    reporters: ["default", new SlowestFiles(), new FailureSummary()],
    sequence: { sequencer: LongestFirst },
    testTimeout: 300_000,
    hookTimeout: 300_000,
    expect: { poll: { timeout: 120_000 } },
    // A system test waits for about a third of its time, so three workers fill two cores.
    maxWorkers: 3,
  },
});
