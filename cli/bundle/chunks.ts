/**
 * Implements `import()` in a bundle. An upgrade may remove the chunks that a running process has not loaded yet. Their names
 * contain a digest of their content, so the process never gets code of another release; it reports what happened instead.
 */
import { filesReplaced } from "../../base/files/index.ts";

/** Parameters of every chunk; see scripts.ts. */
declare const $load: (name: string) => unknown;
declare const $import: (url: string) => Promise<unknown>;

/**
 * The build writes `$chunk` for each `import`. It is as long as that word, so that columns stay correct. `$chunkNow` serves
 * the modules that are loaded by `require`. A thread has this one loader, because a second would load every class again.
 */
Object.assign(globalThis, { $chunk: loadChunk, $chunkNow: loadNow });

async function loadChunk(path: string): Promise<unknown> {
  if (path.startsWith("node:")) return process.getBuiltinModule(path);
  if (!path.startsWith("./")) return $import(path);
  // As with `import()`, the caller continues first; it may be a chunk that is still loading.
  await Promise.resolve();
  return loadNow(path);
}

function loadNow(path: string): unknown {
  try {
    return $load(path.slice("./".length));
  } catch (cause) {
    const { code, path: missing } = cause as NodeJS.ErrnoException;
    throw code === "ENOENT" && missing?.startsWith(import.meta.dirname) ? filesReplaced(path, cause) : cause;
  }
}
