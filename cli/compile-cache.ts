/**
 * Enables Node's compile cache before a source is imported, because compiling takes much of the startup time. The cache is
 * stored beside the installed packages, never in a directory that other users can write to.
 */
import { enableCompileCache } from "node:module";
import { join } from "node:path";

/** Returns the directory of compiled code, which the bundle uses too. */
export function compileCacheOf(root: string): string {
  return join(root, "node_modules", ".cache", "heddle");
}

export function keepCompiled(root: string): void {
  const directory = compileCacheOf(root);
  enableCompileCache(directory);
  // Worker threads read this variable.
  process.env["NODE_COMPILE_CACHE"] = directory;
}
