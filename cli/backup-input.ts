/** Reads a backup from any path, or from standard input for `-`. */
import { createReadStream, openSync } from "node:fs";
import { Socket } from "node:net";
import type { Readable } from "node:stream";
import { isatty } from "node:tty";
import { assertSnapshotSize, type Snapshot, unpackSnapshot } from "../api/index.ts";
import { FabricError, isFabricError } from "../base/errors/index.ts";
import { systemReason } from "../base/files/index.ts";
import { resolveBackupPath } from "./backup-path.ts";

/** Names the backup in messages. */
export function inputName(file: string): string {
  return file === "-" ? "standard input" : file;
}

/** Checks the whole backup. @throws CLI_USAGE, FILES_READ_FAILED, API_SNAPSHOT_DAMAGED, API_SNAPSHOT_NEWER */
export async function readBackup(file: string): Promise<Snapshot> {
  let stream: Readable | undefined;
  try {
    const source = resolveBackupPath(file, 0);
    if (source.stats?.isFile()) assertSnapshotSize(source.stats.size);
    if (source.kind === "file") return await unpackFile(source.path);
    const fd = source.kind === "descriptor" ? source.descriptor : openSync(source.path, "r");
    if (isatty(fd))
      throw new FabricError(
        "CLI_USAGE",
        `read snapshot: ${inputName(file)} is a terminal; name a file, or use a pipe`,
      );
    // A read of the file system cannot be cancelled, so a silent writer would keep the command from ending.
    stream =
      source.stats.isFIFO() || source.stats.isSocket()
        ? new Socket({ fd, readable: true, writable: false })
        : createReadStream("", { fd, autoClose: false });
    return await unpackSnapshot(stream);
  } catch (cause) {
    if (isFabricError(cause)) throw cause;
    const why = `read snapshot ${inputName(file)}: ${systemReason(cause)}; name a file written by \`heddle snapshot save\``;
    throw new FabricError("FILES_READ_FAILED", why, { cause, details: { path: file } });
  } finally {
    stream?.destroy();
  }
}

/** For a regular file. @throws as `unpackSnapshot` */
export function unpackFile(path: string): Promise<Snapshot> {
  return unpackSnapshot({ read: () => createReadStream(path) });
}
