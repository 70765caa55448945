/**
 * Files of Heddle itself that a process opens long after its start, such as the code of a thread. An upgrade may have replaced
 * them by then. A bundle keeps them in a folder that is named after its digest, so a process never gets those of another release.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { FabricError } from "../errors/index.ts";

/**
 * Returns the path of a file beside the caller's source, or of its form in a bundle; cli/bundle/build.ts lists those. `folder` is
 * the caller's `import.meta.dirname`.
 * @throws CLI_FILES_REPLACED
 */
export function ownFile(folder: string, name: string, inBundle = name.replace(/\.ts$/, ".cjs")): string {
  if (import.meta.filename.endsWith(".ts")) return join(folder, name);
  const path = join(folder, inBundle);
  if (!existsSync(path)) throw filesReplaced(inBundle);
  return path;
}

export function filesReplaced(name: string, cause?: unknown): FabricError {
  const summary = `load ${name}: Heddle's files were replaced after this process started`;
  return new FabricError("CLI_FILES_REPLACED", summary, { fix: "restart it", cause });
}
