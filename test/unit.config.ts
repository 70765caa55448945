/**
 * Configuration of `npm run test:unit`. The files share one process per worker: most of their time would otherwise go into
 * loading the same modules again.
 */
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { defineConfig } from "vitest/config";
import { unitTestFiles } from "./unit-files.ts";

const root = join(import.meta.dirname, "..");

export default defineConfig({
  test: {
    root,
    include: [...unitTestFiles(root)],
    pool: "forks",
    isolate: false,
    // One more than the cores, because tests of protocols also wait for timers.
    maxWorkers: availableParallelism() + 1,
    setupFiles: ["test/patience.ts", "test/property-seed.ts"],
    testTimeout: 60_000,
    expect: { poll: { timeout: 30_000 } },
  },
});
