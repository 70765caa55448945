/** Writes a file under a temporary name. The temporary file is removed when the command ends, also after Ctrl-C or SIGHUP. */
import { rmSync, statSync } from "node:fs";
import { rename } from "node:fs/promises";
import { FabricError } from "../base/errors/index.ts";
import { systemReason } from "../base/files/index.ts";

const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** Runs `write` with a temporary path in the same directory, then renames the result to `file`. @throws FILES_WRITE_FAILED, what `write` throws */
export async function writeBeside<T>(file: string, write: (partial: string) => Promise<T>): Promise<T> {
  if (statSync(file, { throwIfNoEntry: false })?.isDirectory())
    throw unwritable(file, "is a directory; name a file");
  const partial = `${file}.${process.pid}.partial`;
  const remove = () => rmSync(partial, { force: true });
  const end = (signal: NodeJS.Signals) => {
    remove();
    // The shell has to see that a signal terminated this process.
    for (const each of signals) process.off(each, end);
    process.kill(process.pid, signal);
  };
  for (const signal of signals) process.on(signal, end);
  try {
    const result = await write(partial);
    await rename(partial, file);
    return result;
  } catch (error) {
    const { path } = error as NodeJS.ErrnoException;
    throw path === partial
      ? unwritable(file, `${systemReason(error)}; name a path that this user can write to`, error)
      : error;
  } finally {
    for (const signal of signals) process.off(signal, end);
    remove();
  }
}

function unwritable(file: string, why: string, cause?: unknown): FabricError {
  return new FabricError("FILES_WRITE_FAILED", `write ${file}: ${why}`, {
    cause,
    details: { path: file },
  });
}
