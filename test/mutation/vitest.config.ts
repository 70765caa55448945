/** Configuration of the tests that run against mutants. */
import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import all from "../../vitest.config.ts";
import { tests } from "./subjects.ts";

const { experimental = {}, execArgv = [], env = {} } = all.test ?? {};

/** A run ends at its first failure, so the files keep the order of `tests`. */
class InOrder extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const placeOf = ({ moduleId }: TestSpecification) => tests.findIndex((path) => moduleId.endsWith(path));
    return files.toSorted((a, b) => placeOf(a) - placeOf(b));
  }
}

export default defineConfig({
  test: {
    include: tests,
    sequence: { sequencer: InOrder },
    pool: "forks",
    isolate: false,
    experimental,
    execArgv: [...execArgv, "--import", `${import.meta.dirname}/apply-fault.ts`],
    env,
    provide: { prerequisites: {} },
    setupFiles: ["test/own-namespace.ts", "test/wait-timeout.ts", "test/property-seed.ts"],
    testTimeout: 20_000,
    expect: { poll: { timeout: 10_000 } },
  },
});
