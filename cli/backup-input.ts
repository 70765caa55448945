/** Reads a backup from a file, or from standard input for `-`. */
import { createReadStream } from "node:fs";
import { Readable } from "node:stream";
import { type Snapshot, unpackSnapshot } from "../api/index.ts";
import { FabricError, isFabricError } from "../base/errors/index.ts";
import { systemReason } from "../base/files/index.ts";

export interface BackupInput extends Snapshot {
  /** Returns the checked bytes again. */
  bytes(): AsyncIterable<Uint8Array>;
}

/** Names the backup in messages. */
export function inputName(file: string): string {
  return file === "-" ? "standard input" : file;
}

/** Checks the whole backup. @throws CLI_USAGE, FILES_READ_FAILED, API_SNAPSHOT_DAMAGED, API_SNAPSHOT_NEWER */
export async function readBackup(file: string): Promise<BackupInput> {
  if (file === "-" && process.stdin.isTTY)
    throw new FabricError(
      "CLI_USAGE",
      "read snapshot: standard input is a terminal; name a file, or use a pipe",
    );
  try {
    if (file === "-") return await keptInMemory(process.stdin);
    return { ...(await unpackSnapshot(createReadStream(file))), bytes: () => createReadStream(file) };
  } catch (cause) {
    if (isFabricError(cause)) throw cause;
    const why = `read snapshot ${inputName(file)}: ${systemReason(cause)}; name a file written by \`heddle snapshot save\``;
    throw new FabricError("FILES_READ_FAILED", why, { cause, details: { path: file } });
  }
}

/** For a stream that can be read only once. No secret reaches a disk. @throws as `unpackSnapshot` */
export async function keptInMemory(archive: AsyncIterable<Uint8Array>): Promise<BackupInput> {
  const parts: Uint8Array[] = [];
  async function* kept() {
    for await (const part of archive) {
      parts.push(part);
      yield part;
    }
  }
  return { ...(await unpackSnapshot(kept())), bytes: () => Readable.from(parts) };
}
