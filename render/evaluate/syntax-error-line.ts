/**
 * Finds the line of a syntax error that Node reports without one, such as a name that is declared twice. Starts a second Node
 * that only parses the file, which takes a fraction of a second and happens only after an error.
 */
import { spawnSync } from "node:child_process";
import { stripTypeScriptTypes } from "node:module";
import { renderLimits } from "../limits.ts";

/** `source` may have types. Returns undefined if it has no such error. */
export function syntaxErrorLine(source: string): number | undefined {
  // Types become spaces, so lines keep their numbers.
  const input = stripTypeScriptTypes(source);
  const { stderr } = spawnSync(process.execPath, ["--check", "--input-type=module", "-"], {
    input,
    encoding: "utf8",
    timeout: renderLimits.moduleTimeoutMs,
    killSignal: "SIGKILL",
  });
  const line = /^\[stdin\]:(\d+)$/m.exec(stderr)?.[1];
  return line === undefined ? undefined : Number(line);
}
