/**
 * Writes a backup to any path, or to standard output for `-`.
 *
 * Always holds: the whole backup is checked before a reader can see any of it. Only a regular file is ever replaced. A
 * backup that its destination did not take completely is a failure.
 */
import {
  closeSync,
  constants,
  createWriteStream,
  fstatSync,
  fsyncSync,
  openSync,
  type Stats,
  write,
} from "node:fs";
import { pipeline } from "node:stream/promises";
import { isatty } from "node:tty";
import { promisify } from "node:util";
import { type Snapshot, Spool, unpackSnapshot } from "../api/index.ts";
import { systemClock } from "../base/clock/index.ts";
import { FabricError } from "../base/errors/index.ts";
import { systemReason } from "../base/files/index.ts";
import { unpackFile } from "./backup-input.ts";
import { type BackupPath, isSameFile, resolveBackupPath } from "./backup-path.ts";
import { unwritable, writeBeside } from "./partial-file.ts";
import { keepPrivate } from "./print.ts";

type Bytes = AsyncIterable<Uint8Array>;
/** Passes a new archive to `take`. */
export type Download = (take: (archive: Bytes) => Promise<void>) => Promise<void>;

export interface BackupOutput {
  /** For messages. */
  readonly name: string;
  /** The regular file; undefined if the backup cannot be read again. */
  readonly file: string | undefined;
  /** True if any other text on standard output would damage the backup. */
  readonly isStandardOutput: boolean;
  /** True for a device such as /dev/null. */
  readonly discards: boolean;
  /** `accept` can refuse a regular file before it gets its name. @throws FILES_WRITE_FAILED, CLI_USAGE, errors of the archive */
  save(download: Download, accept: (saved: Snapshot, file: string) => Promise<void>): Promise<Snapshot>;
}

/** The device numbers of /dev/null and /dev/zero. */
const discardingDevices = [0x103, 0x105];
/** Pause before the next write to a full pipe that another program has made non-blocking. */
const fullPipeWaitMs = 5;
/** Ends the archive for gzip, whatever else a disk contains. */
const padding = Buffer.alloc(512);

/** Opens nothing yet. @throws FILES_WRITE_FAILED, CLI_USAGE */
export function backupOutput(given: string): BackupOutput {
  const name = given === "-" ? "standard output" : given;
  const target = resolved(given, name);
  const { stats } = target;
  if (stats?.isDirectory()) throw unwritable(name, "is a directory; name a file");
  if (target.kind === "descriptor") assertNoTerminal(target.descriptor, name);
  return {
    name,
    file: target.kind === "file" ? target.path : undefined,
    isStandardOutput: isSameFile(stats, fstatSync(1)),
    discards: stats?.isCharacterDevice() === true && discardingDevices.includes(stats.rdev),
    save: (download, accept) =>
      target.kind === "file"
        ? writeBeside(target.path, async (partial) => {
            await download((archive) =>
              pipeline(archive, createWriteStream(partial, { mode: 0o600, flags: "wx" })),
            );
            const saved = await unpackFile(partial);
            await accept(saved, target.path);
            return saved;
          })
        : checkThen(download, (archive) => writeThrough(target, name, archive)),
  };
}

function resolved(given: string, name: string): BackupPath {
  try {
    return resolveBackupPath(given, 1);
  } catch (cause) {
    throw unwritable(name, `${systemReason(cause)}; name a path that this user can write to`, cause);
  }
}

function assertNoTerminal(descriptor: number, name: string): void {
  if (isatty(descriptor))
    throw new FabricError("CLI_USAGE", `save a snapshot: ${name} is a terminal; name a file, or use a pipe`);
}

async function checkThen(download: Download, use: (archive: Bytes) => Promise<void>): Promise<Snapshot> {
  const checked = Promise.withResolvers<Snapshot>();
  let spool: Spool | undefined;
  try {
    await download(async (archive) => {
      spool = new Spool(archive);
      checked.resolve(await unpackSnapshot(spool));
    });
    if (spool) await use(spool.read());
    return await checked.promise;
  } finally {
    await spool?.close();
  }
}

/** `process.stdout` would not do: it overlooks a short write to a full disk, and drops what goes to a block device. */
async function writeThrough(target: BackupPath & { readonly stats: Stats }, name: string, archive: Bytes) {
  const { stats } = target;
  try {
    const fd =
      target.kind === "descriptor"
        ? target.descriptor
        : openSync(target.path, constants.O_WRONLY | constants.O_NOCTTY);
    assertNoTerminal(fd, name);
    keepPrivate(fd);
    for await (const part of archive) await writeAll(fd, part);
    if (stats.isBlockDevice()) await writeAll(fd, padding);
    if (stats.isFile() || stats.isBlockDevice()) fsyncSync(fd);
    if (target.kind !== "descriptor") closeSync(fd);
  } catch (cause) {
    if (cause instanceof FabricError) throw cause;
    throw unwritable(`to ${name}`, `${systemReason(cause)}; discard the incomplete backup`, cause);
  }
}

async function writeAll(fd: number, part: Uint8Array): Promise<void> {
  for (let at = 0; at < part.length;) {
    try {
      at += (await promisify(write)(fd, part, at)).bytesWritten;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") throw error;
      await systemClock.sleep(fullPipeWaitMs);
    }
  }
}
