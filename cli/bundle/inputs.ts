/**
 * Records the inputs of a bundle, so that an outdated bundle never runs. A file with the same size and modification time is
 * unchanged. Otherwise its content decides, for example after the tree was copied or in an image layer. Costs one stat(2) per
 * file, before anything else is loaded. As in git, a change that keeps size and time is not detected.
 */
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";

/** Path relative to the project, size in bytes (−1: missing), modification time in ms, digest of the content. */
export type Input = readonly [path: string, bytes: number, changedMs: number, digest: string];

/** File in the bundle's directory. */
export const inputsFile = "inputs.json";
/** Folder beside it with a shorter list per command; see reach.ts. */
export const commandInputsFolder = "inputs";

interface Comparison {
  /** A different modification time counts as a change. */
  readonly byTimes?: boolean;
  /** The first word of a command line: only the sources of that command count. */
  readonly command?: string | undefined;
}

/** Reads a file once, so that the record matches the bundled content even if the file changes meanwhile. */
export function readInput(root: string, path: string): { readonly input: Input; readonly content: Buffer } {
  const file = join(root, path);
  const found = statSync(file, { throwIfNoEntry: false });
  if (!found) return { input: [path, -1, 0, ""], content: Buffer.alloc(0) };
  const content = readFileSync(file);
  return { input: [path, found.size, found.mtimeMs, digestOf(content)], content };
}

/** Returns true if every file is unchanged since the build; false also without a bundle. */
export function isCurrent(root: string, bundle: string, { byTimes, command = "" }: Comparison = {}): boolean {
  const own = `${bundle}/${commandInputsFolder}/${command}.json`;
  const list = /^[a-z]+$/.test(command) && existsSync(own) ? own : `${bundle}/${inputsFile}`;
  let inputs: readonly Input[];
  try {
    inputs = JSON.parse(readFileSync(list, "utf8"));
  } catch {
    return false;
  }
  return inputs.every(([path, bytes, changedMs, digest]) => {
    const file = `${root}/${path}`;
    const now = statSync(file, { throwIfNoEntry: false });
    if ((now?.size ?? -1) !== bytes) return false;
    return !now || now.mtimeMs === changedMs || (!byTimes && digestOf(readFileSync(file)) === digest);
  });
}

function digestOf(content: Buffer): string {
  // An import would cost every command the time to load this module.
  return process.getBuiltinModule("node:crypto").hash("sha256", content, "base64url");
}
