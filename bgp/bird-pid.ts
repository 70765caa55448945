/** Finds a running BIRD. Every agent asks for it, and only one that speaks BGP loads the code that starts it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { argumentsOf } from "../base/process/index.ts";

/** Returns the process id of the BIRD whose files are in the directory; undefined if it does not run. */
export function birdPid(directory: string): number | undefined {
  try {
    const pid = Number(readFileSync(join(directory, "bird.pid"), "utf8"));
    return argumentsOf(pid).includes(join(directory, "bird.ctl")) ? pid : undefined;
  } catch {
    return undefined;
  }
}
