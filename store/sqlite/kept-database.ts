/**
 * The store's file, kept at its path. If another program removes the file or its log, SQLite goes on writing to the open
 * descriptors, and the next start finds nothing. The open database still has all data, so it is written to the path again.
 *
 * Always holds: `commit` returns only if the files at the path contain its changes. A file that another program has put at
 * the path is never overwritten. The files may vanish again at any moment of a repair, so the database that has the data
 * stays open until its copy is. Cost: four calls of stat(2) per commit. Runs in the disk thread.
 * Source: sqlite.org/howtocorrupt.html#_unlinking_or_renaming_a_database_file_while_in_use.
 */
import { linkSync, realpathSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { FabricError, isFabricError, messageOf } from "../../base/errors/index.ts";
import { makeDirectory } from "../../base/files/index.ts";
import { Database } from "./database.ts";
import { isUndone } from "./disk-failure.ts";
import { type MoveMarker, syncPath, writeMarker } from "./move-marker.ts";
import type { Changes, DiskOptions } from "./protocol.ts";

/** Maximum number of repairs in one call. A full disk ends them sooner. */
const repairsMax = 5;

export class KeptDatabase {
  readonly #options: DiskOptions;
  readonly #onRestored: () => void;
  #database: Database;
  #inodes: ReturnType<typeof inodesAt>;
  #isRetired = false;

  /** Throws as `Database.open` does. */
  constructor(options: DiskOptions, onRestored: () => void) {
    this.#options = options;
    this.#onRestored = onRestored;
    this.#database = Database.open(options);
    this.#inodes = inodesAt(options.path, this.#database);
  }

  get database(): Database {
    return this.#database;
  }

  /** True once a marker has replaced the file, even if `retire` failed afterwards. */
  get isRetired(): boolean {
    return this.#isRetired;
  }

  /** Writes the files again if they are gone. @throws STORE_UNAVAILABLE */
  ensurePresent(): void {
    if (this.#isRetired) return;
    // `rm -r` may still be at work, and then undoes a repair or makes it fail.
    let cause: unknown = "a program keeps removing it";
    for (let repairs = 0; repairs < repairsMax && !isUndone(cause); repairs++) {
      try {
        if (this.#repair()) continue;
        if (repairs > 0) this.#onRestored();
        return;
      } catch (error) {
        if (isFabricError(error, "STORE_UNAVAILABLE")) throw error;
        cause = error;
      }
    }
    throw gone(this.#options.path, cause);
  }

  /** Call `ensurePresent` first, whose failure leaves no doubt about the changes. */
  commit(changes: Changes): void {
    this.#database.commit(changes);
    this.ensurePresent();
  }

  /** Replaces the file by the marker in one rename, while this process still has its lock. */
  retire(marker: MoveMarker): void {
    this.ensurePresent();
    const path = realpathSync(this.#options.path);
    const beside = `${path}.moving`;
    try {
      writeMarker(beside, marker);
      // SQLite would apply a log with content to the marker, also one that a power failure brings back.
      this.#database.checkpoint();
      syncPath(`${path}-wal`);
      renameSync(beside, path);
    } catch (error) {
      rmSync(beside, { force: true });
      throw error;
    }
    this.#isRetired = true;
    syncPath(dirname(path));
    this.#database.close();
    rmSync(`${path}-wal`, { force: true });
  }

  close(): void {
    if (!this.#isRetired) this.#database.close();
  }

  /**
   * Returns false if both files are in place. A missing log is also repaired by a copy: SQLite opens a new log by its path,
   * and a connection whose file vanishes at that moment can never read again.
   */
  #repair(): boolean {
    const { path } = this.#options;
    const removed = this.#database;
    const { file, log } = inodesAt(path, removed);
    if (file === undefined) this.#copyTo(path, linkSync);
    else if (file !== this.#inodes.file) throw replaced(path);
    else if (log !== undefined && log === this.#inodes.log) return false;
    else this.#copyTo(removed.location, renameSync);
    this.#database = Database.reopen(this.#options);
    this.#inodes = inodesAt(path, this.#database);
    // SQLite sees that its file is gone, and leaves the new log alone.
    removed.close();
    return true;
  }

  /** The copy appears at the path as a whole, and without the log of the previous file. */
  #copyTo(path: string, place: (copy: string, path: string) => void): void {
    const copy = `${path}.restoring`;
    makeDirectory(dirname(path), 0o700);
    try {
      writeFileSync(copy, "", { mode: 0o600 });
      this.#database.copyTo(copy);
      syncPath(copy);
      rmSync(`${path}-wal`, { force: true });
      place(copy, path);
    } finally {
      rmSync(copy, { force: true });
    }
    syncPath(dirname(path));
  }
}

/** Linux does not reuse the inode of a file that is still open. */
function inodesAt(path: string, { location }: Database) {
  const inodeOf = (name: string) => statSync(name, { bigint: true, throwIfNoEntry: false })?.ino;
  return { file: inodeOf(path), log: inodeOf(`${location}-wal`) };
}

function replaced(path: string): FabricError {
  return new FabricError("STORE_UNAVAILABLE", `write to store ${path}: another file has replaced it`, {
    fix: "remove that file from the directory, and this process writes its own again",
    details: { path },
  });
}

function gone(path: string, cause: unknown): FabricError {
  return new FabricError(
    "STORE_UNAVAILABLE",
    `write to store ${path}: the file is gone, and only this process still has its data (${messageOf(cause)})`,
    { fix: "make the directory writable before any restart", cause, details: { path } },
  );
}
