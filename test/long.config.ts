/** Configuration of `npm run test:long`: the files of `test/long`, and those that import `test/suite.ts`. */
import { defineConfig } from "vitest/config";
import short, { files } from "../vitest.config.ts";
import { filesWithoutPrograms } from "./lab/programs.ts";

/** It judges a promise in seconds, so no other file may compete with its three labs for the cores. */
const statusFaults = "test/long/status-faults.test.ts";
/** These only compute, and assert no duration. They run at the lowest priority, in the time that the labs leave. */
const computing = [
  "cli/bundle/bundle.test.ts",
  "dns/wire/codec.test.ts",
  "ipam/uniqueness.test.ts",
  "test/chaos/simulation/simulation.test.ts",
  "test/contract/store-model.test.ts",
];
/** These run a second time, with `--fast-path` on every node: their flows last long enough to be cached. */
const withFastPath = ["test/long/flows.test.ts", "test/e2e/service-addresses.test.ts"];
const exclude = [statusFaults, ...computing, ...filesWithoutPrograms(files.programs).keys()];

export default defineConfig({
  test: {
    ...short.test,
    projects: [
      { test: { name: "first", include: [statusFaults], sequence: { groupOrder: 1 } } },
      {
        test: {
          name: "idle time",
          include: computing,
          setupFiles: ["test/idle-priority.ts"],
          sequence: { groupOrder: 1 },
        },
      },
      { test: { name: "long", include: files.long, exclude, sequence: { groupOrder: 2 } } },
      {
        test: {
          name: "fast path",
          include: withFastPath,
          env: { HEDDLE_FAST_PATH: "true" },
          sequence: { groupOrder: 2 },
        },
      },
    ],
    env: { ...short.test?.env, HEDDLE_TEST_SUITE: "long" },
  },
});
