/**
 * Runs once before all tests: builds the bundle and the directory from which packages are made. Processes started by
 * tests then need a third of the CPU. Tests outside the sandbox start none.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestProject } from "vitest/node";
import { stage } from "../packaging/stage.ts";
import { projectRoot } from "./rules/source-files.ts";
import { insideSandbox } from "./world.ts";

declare module "vitest" {
  interface ProvidedContext {
    /** A folder for what the test files of one run build and share. */
    runFolder: string;
  }
}

export async function setup(project: TestProject): Promise<(() => void) | undefined> {
  if (!insideSandbox()) return undefined;
  await stage(projectRoot);
  const folder = mkdtempSync(join(tmpdir(), "heddle-run-"));
  project.provide("runFolder", folder);
  return () => rmSync(folder, { recursive: true, force: true });
}
