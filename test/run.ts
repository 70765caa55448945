/**
 * `npm test`: installs missing packages, checks the rules, then runs every test in a sandbox. Arguments go to Vitest:
 * `npm test -- ipam/`. With `--long` (`npm run test:long`) it runs the long suite instead.
 */

import { spawnSync } from "node:child_process";
import { messageOf } from "../base/errors/index.ts";
import { installFor } from "../packaging/setup/packages.ts";
import { containerDebian, prepareDebianRoot } from "./lab/debian-root.ts";
import { buildEarlierReleases } from "./lab/releases.ts";
import { buildHostRoot } from "./lab/root/build.ts";
import { manualDebian } from "./manual/debian.ts";
import { projectRoot } from "./rules/source-files.ts";
import { runInSandbox } from "./world.ts";

function main(): number {
  installFor("test");
  buildHostRoot();
  const [first, ...rest] = process.argv.slice(2);
  return first === "--long" ? runLong(rest) : runShort(process.argv.slice(2));
}

function runLong(filters: readonly string[]): number {
  buildEarlierReleases();
  prepareDebianRoot(containerDebian);
  prepareDebianRoot(manualDebian);
  return runVitest(["--config", "test/long.config.ts", ...filters]);
}

function runShort(filters: readonly string[]): number {
  if (filters.length === 0) {
    const check = spawnSync(process.execPath, ["test/check.ts"], { cwd: projectRoot, stdio: "inherit" });
    if (check.status !== 0) return check.status ?? 1;
  }
  if (filters.length === 0 || filters.some((filter) => filter.includes("packages"))) prepareDebianRoot();
  if (filters.length === 0 || filters.some((filter) => /manual|tutorials/.test(filter)))
    prepareDebianRoot(manualDebian);
  return runVitest(filters.length > 0 ? filters : ["--project=!rules"]);
}

function runVitest(args: readonly string[]): number {
  return runInSandbox([process.execPath, "node_modules/vitest/vitest.mjs", "run", ...args]);
}

process.chdir(projectRoot);
try {
  process.exitCode = main();
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exitCode = 1;
}
