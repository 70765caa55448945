/**
 * Runs once before all tests: builds the bundle and the directory from which packages are made. Processes started by
 * tests then need a third of the CPU. Tests outside the sandbox start none.
 */
import { stage } from "../packaging/stage.ts";
import { projectRoot } from "./rules/source-files.ts";
import { insideSandbox } from "./world.ts";

export async function setup(): Promise<void> {
  if (insideSandbox()) await stage(projectRoot);
}
