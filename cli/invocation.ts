/**
 * The command that starts this program, for texts that suggest a next command: `heddle` if PATH finds this program,
 * otherwise the path by which this process was started. Never `npx heddle`, which queries the public registry outside of
 * this folder.
 */
import { realpathSync } from "node:fs";
import { delimiter, join, resolve } from "node:path";
import { shellWord } from "../base/text/index.ts";

/** Set by the launcher, `cli/heddle`. */
const calledAs = "HEDDLE_CALLED_AS";

export function invocation(env: NodeJS.ProcessEnv = process.env): string {
  const started = env[calledAs];
  if (started === undefined) return "heddle";
  const program = targetOf(started);
  // npm adds its own folders to PATH; another terminal does not have them.
  const folders = (env["PATH"] ?? "").split(delimiter).filter((folder) => !folder.includes("node_modules"));
  const found = folders.map((folder) => targetOf(join(folder, "heddle"))).find((path) => path !== undefined);
  return found !== undefined && found === program ? "heddle" : shellWord(resolve(started));
}

function targetOf(path: string): string | undefined {
  try {
    return realpathSync(path);
  } catch {
    return undefined;
  }
}
