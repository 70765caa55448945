/**
 * Writes files atomically, also across a power failure: write a temporary file, flush it, then rename it. A full disk must leave the
 * previous file in place. `write-file-atomic` ignores a short write: it replaced a file by 61,440 of 200,000 bytes, without an error.
 */

import { chmodSync, renameSync, unlinkSync, writeFileSync } from "node:fs";
import { FabricError, messageOf } from "../errors/index.ts";

/**
 * Replaces the file. `mode` is as in chmod(2), regardless of the umask. Several processes may write at the same time;
 * one of them wins. @throws the system's error; the previous file stays in place
 */
export function replaceFile(path: string, content: string | Uint8Array, mode: number): void {
  const beside = `${path}.${process.pid}.tmp`;
  try {
    writeFileSync(beside, content, { mode, flush: true });
    chmodSync(beside, mode);
    renameSync(beside, path);
  } catch (error) {
    discard(beside);
    throw error;
  }
}

/** `replaceFile` for the process's own state. @throws FILES_WRITE_FAILED; the previous file stays in place */
export function writeWhole(path: string, text: string, mode: number): void {
  try {
    replaceFile(path, text, mode);
  } catch (cause) {
    const code = (cause as NodeJS.ErrnoException).code ?? "";
    throw new FabricError("FILES_WRITE_FAILED", `write ${path}: ${messageOf(cause)}`, {
      fix: "free disk space or grant this user write access, then retry",
      cause,
      details: { path, code },
    });
  }
}

function discard(path: string): void {
  try {
    unlinkSync(path);
  } catch {
    // The temporary file was never created, or the path is not one that was written here.
  }
}
