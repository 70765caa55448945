/** Configuration of `npm run test:unit`, which needs neither root nor Debian packages. */
import { availableParallelism } from "node:os";
import { defineConfig } from "vitest/config";
import all, { unitProjects } from "../vitest.config.ts";

export default defineConfig({
  test: {
    ...all.test,
    projects: unitProjects,
    globalSetup: [],
    setupFiles: ["test/declared-features.ts", "test/wait-timeout.ts", "test/property-seed.ts"],
    // One more than the cores, because tests of protocols also wait for timers.
    maxWorkers: availableParallelism() + 1,
    testTimeout: 60_000,
    expect: { poll: { timeout: 30_000 } },
  },
});
