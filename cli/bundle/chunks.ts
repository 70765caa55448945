/**
 * Implements `import()` in a bundle. An upgrade may remove the chunks that a running process has not loaded yet. Their names
 * contain a digest of their content, so the process never gets code of another release; it reports what happened instead.
 */
import { FabricError } from "../../base/errors/index.ts";

/** Parameters of every chunk; see scripts.ts. */
declare const $load: (name: string) => unknown;
declare const $import: (url: string) => Promise<unknown>;

/** The build writes this name for each `import`. It is as long as that word, so that columns stay correct. */
Object.assign(globalThis, { $chunk: loadChunk });

async function loadChunk(path: string): Promise<unknown> {
  if (path.startsWith("node:")) return process.getBuiltinModule(path);
  if (!path.startsWith("./")) return $import(path);
  // As with `import()`, the caller continues first; it may be a chunk that is still loading.
  await Promise.resolve();
  try {
    return $load(path.slice("./".length));
  } catch (cause) {
    const { code, path: missing } = cause as NodeJS.ErrnoException;
    if (code !== "ENOENT" || !missing?.startsWith(import.meta.dirname)) throw cause;
    throw new FabricError(
      "CLI_FILES_REPLACED",
      `load ${path}: Heddle's files were replaced after this process started; restart it`,
      { cause },
    );
  }
}
