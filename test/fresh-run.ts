/**
 * Runs once before all tests in the sandbox, so that no result depends on what happened on this machine before. The run
 * gets empty folders for the bundle and for compiled code, and loses the variables by which a shell configures the programs
 * under test. The mounts end with the sandbox.
 *
 * `test/world.ts` hides an installed Heddle, `test/declared-programs.ts` hides other programs, and `test/own-namespace.ts`
 * hides the cache.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { TestProject } from "vitest/node";
import { kernelHasTcx } from "./lab/fast-path.ts";
import { plannedFiles } from "./plan.ts";
import { prerequisitesOf } from "./prerequisites.ts";
import { projectRoot } from "./rules/source-files.ts";
import { selectedTiers } from "./tiers.ts";
import { insideSandbox } from "./world.ts";

declare module "vitest" {
  interface ProvidedContext {
    /** The paths of the cache entries that each test file needs, by the file's absolute path. */
    prerequisites: Readonly<Record<string, readonly string[]>>;
  }
}

const builtFolders = ["dist", "node_modules/.cache"];
const foreignVariable =
  /^(?:HEDDLE_(?!TEST_|FUZZ_|FAST_PATH$)|CONSUL_|ETCD|DOCKER_|CNI_|KUBECONFIG$|(?:HTTPS?|ALL)_PROXY$)/i;

export function setup(project: TestProject): void {
  if (!insideSandbox()) return;
  for (const folder of builtFolders.map((each) => join(projectRoot, each))) {
    mkdirSync(folder, { recursive: true });
    execFileSync("mount", ["-t", "tmpfs", "-o", "mode=755", "fresh", folder]);
  }
  for (const name of Object.keys(process.env)) if (foreignVariable.test(name)) delete process.env[name];
  // As on a node that `heddle init` or `heddle join` has set up.
  process.env["HEDDLE_FAST_PATH"] ??= String(kernelHasTcx);
  const selected = selectedTiers();
  const needs = plannedFiles()
    .filter(({ tier }) => selected.includes(tier))
    .map((file) => [join(projectRoot, file.path), prerequisitesOf(file).map(({ path }) => path)] as const);
  project.provide("prerequisites", Object.fromEntries(needs.filter(([, paths]) => paths.length > 0)));
}
