/**
 * Loads the chunks of a bundle. An upgrade may remove the chunks that a running process has not loaded yet. Their names contain
 * a digest of their content, so the process never gets code of another release; it reports what happened instead.
 */
import { FabricError } from "../../base/errors/index.ts";

/** build.ts writes this name for each `import` of a chunk. It is as long as that word, so that columns stay correct. */
Object.assign(globalThis, { $chunk: loadChunk });

async function loadChunk(path: string): Promise<unknown> {
  try {
    return await import(path);
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    if (code !== "ERR_MODULE_NOT_FOUND") throw cause;
    throw new FabricError(
      "CLI_FILES_REPLACED",
      `load ${path}: Heddle's files were replaced after this process started; restart it`,
      { cause },
    );
  }
}
