/**
 * `npm test`: installs missing packages, checks the rules, then runs the short suite in a sandbox. Types and lint are
 * checked meanwhile. Arguments go to Vitest: `npm test -- ipam/`.
 * With `--long` (`npm run test:long`) it runs the long suite instead.
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { messageOf } from "../base/errors/index.ts";
import { installFor } from "../packaging/setup/packages.ts";
import { Background } from "./lab/command.ts";
import { containerDebian, type DebianRoot, minimalDebian, prepareDebianRoot } from "./lab/debian-root.ts";
import { describeMissing, filesWithoutPrograms, installPrograms } from "./lab/programs.ts";
import { buildEarlierReleases } from "./lab/releases.ts";
import { buildHostRoot } from "./lab/root/build.ts";
import { manualDebian } from "./manual/debian.ts";
import { projectRoot } from "./rules/source-files.ts";
import { testFiles } from "./test-files.ts";
import { runInSandbox } from "./world.ts";

async function main(): Promise<number> {
  installFor("test");
  const [first, ...rest] = process.argv.slice(2);
  return first === "--long" ? runLong(rest) : runShort(process.argv.slice(2));
}

async function runLong(filters: readonly string[]): Promise<number> {
  await prepare(
    [minimalDebian, manualDebian, containerDebian],
    [buildHostRoot, installPrograms, buildEarlierReleases],
  );
  const leftOut = filesWithoutPrograms(testFiles().programs);
  if (leftOut.size > 0 && process.env["HEDDLE_TEST_PROGRAMS_REQUIRED"] === "1")
    throw new Error(describeMissing(leftOut));
  const status = runVitest(["--config", "test/long.config.ts", ...filters]);
  if (leftOut.size > 0) process.stderr.write(`${describeMissing(leftOut)}\n`);
  return status;
}

async function runShort(filters: readonly string[]): Promise<number> {
  if (filters.length > 0) {
    await prepare(filters.some((filter) => filter.includes("packages")) ? [minimalDebian] : [], [
      buildHostRoot,
    ]);
    return runVitest(filters);
  }
  // The tools have no time limits, so they can use the CPU time that the tests leave.
  const tools = new Background(["nice", "-n", "19", process.execPath, "test/check.ts", "tools"]);
  // On a new machine, the Debian system and the hosts' root folder are built while the rules run.
  const rules = spawn(process.execPath, ["test/check.ts", "rules"], { stdio: "inherit" });
  await Promise.all([once(rules, "exit"), prepare([minimalDebian], [buildHostRoot])]);
  const status = rules.exitCode === 0 ? runVitest(["--project=!rules"]) : 1;
  const toolsStatus = await tools.ended;
  process.stdout.write(tools.stdout + tools.stderr);
  return status || toolsStatus;
}

/** The steps block this process, and meanwhile other processes build the Debian systems. */
async function prepare(roots: readonly DebianRoot[], steps: readonly (() => unknown)[]): Promise<void> {
  const takeSteps = async () => {
    for (const step of steps) step();
  };
  await Promise.all([...roots.map(prepareDebianRoot), takeSteps()]);
}

function runVitest(args: readonly string[]): number {
  return runInSandbox([process.execPath, "node_modules/vitest/vitest.mjs", "run", ...args]);
}

process.chdir(projectRoot);
try {
  process.exitCode = await main();
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exitCode = 1;
}
