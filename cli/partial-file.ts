/** Writes a file under a temporary name. The temporary file is removed when the command ends, also after Ctrl-C or SIGHUP. */
import { rmSync, statSync } from "node:fs";
import { copyFile, open, rename } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { FabricError } from "../base/errors/index.ts";
import { systemReason } from "../base/files/index.ts";
import { onStopSignals } from "./stop-signals.ts";

/** Leaves room for the suffix in a name of 255 bytes. */
const nameCharsMax = 64;

/**
 * Runs `write` with a temporary path in the same directory, then renames the result to `file`. When it returns, the file
 * survives a power cut. @throws FILES_WRITE_FAILED, what `write` throws
 */
export async function writeBeside<T>(file: string, write: (partial: string) => Promise<T>): Promise<T> {
  if (statSync(file, { throwIfNoEntry: false })?.isDirectory())
    throw unwritable(file, "is a directory; name a file");
  const partial = `${dirname(file)}/${basename(file).slice(0, nameCharsMax)}.${process.pid}.partial`;
  const remove = () => rmSync(partial, { force: true });
  const stopListening = onStopSignals((signal) => {
    remove();
    // The shell has to see that a signal terminated this process.
    stopListening();
    process.kill(process.pid, signal);
  });
  try {
    const result = await write(partial);
    await flush(partial);
    await rename(partial, file).catch(async (error: NodeJS.ErrnoException) => {
      // A file that is mounted into a container cannot be replaced.
      if (error.code !== "EBUSY") throw error;
      await copyFile(partial, file);
      await flush(file);
    });
    // A directory may be writable but not readable, and some file systems cannot flush one.
    await flush(dirname(file)).catch(() => undefined);
    return result;
  } catch (error) {
    const { path, code } = error as NodeJS.ErrnoException;
    if (code === "ENOSPC" || code === "EDQUOT")
      throw unwritable(file, `${systemReason(error)}; free space in ${dirname(file)}`, error);
    throw path === partial
      ? unwritable(file, `${systemReason(error)}; name a path that this user can write to`, error)
      : error;
  } finally {
    stopListening();
    remove();
  }
}

async function flush(path: string): Promise<void> {
  const handle = await open(path, "r");
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

export function unwritable(file: string, why: string, cause?: unknown): FabricError {
  return new FabricError("FILES_WRITE_FAILED", `write ${file}: ${why}`, {
    cause,
    details: { path: file },
  });
}
