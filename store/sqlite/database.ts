/**
 * The store's file. Runs in the disk thread.
 *
 * Always holds: only one process uses the file (exclusive lock from open to close; the kernel releases it when the
 * process ends). `commit` returns after fsync of the write-ahead log (WAL, synchronous=FULL); if it throws, the file
 * contains none of its changes. The revision never goes back. The file has mode 0600, and a directory created for it
 * 0700.
 * Source: sqlite.org/wal.html, sqlite.org/pragma.html#pragma_locking_mode.
 */
import { chmodSync, closeSync, fsyncSync, openSync } from "node:fs";
import { dirname } from "node:path";
import { DatabaseSync, type StatementSync } from "node:sqlite";
import { pathToFileURL } from "node:url";
import { FabricError } from "../../base/errors/index.ts";
import { makeDirectory } from "../../base/files/index.ts";
import { assertKnownFormat, formatAt, levelIn, levelKey } from "../level.ts";
import { readPages } from "./item-pages.ts";
import { compact, createItems } from "./layout.ts";
import { applicationId, markerSchema } from "./move-marker.ts";
import type { Changes, DiskOptions, Durability, ItemPage, LeaseRow, Opened } from "./protocol.ts";

/** The `user_version` of a file without a level. 2 is taken by move-marker.ts. */
const schemaVersion = 1;

export class Database {
  readonly #db: DatabaseSync;
  readonly #put: StatementSync;
  readonly #delete: StatementSync;
  readonly #grant: StatementSync;
  readonly #end: StatementSync;
  readonly #setRevision: StatementSync;

  private constructor(db: DatabaseSync) {
    this.#db = db;
    this.#put = db.prepare(
      `INSERT INTO items (key, value, create_revision, mod_revision, version, lease)
       VALUES (?, ?, ?, ?, ?, ?)
       ON CONFLICT (key) DO UPDATE SET value = excluded.value, create_revision = excluded.create_revision,
         mod_revision = excluded.mod_revision, version = excluded.version, lease = excluded.lease`,
    );
    this.#delete = db.prepare("DELETE FROM items WHERE key = ?");
    this.#grant = db.prepare("INSERT INTO leases (id, ttl_ms) VALUES (?, ?)");
    this.#end = db.prepare("DELETE FROM leases WHERE id = ?");
    this.#setRevision = db.prepare("UPDATE store SET revision = ?");
  }

  /**
   * Creates the file if it does not exist. Throws SQLite's errors, or STORE_CORRUPT, STORE_SCHEMA_NEWER,
   * STORE_UNAVAILABLE, FILES_DIRECTORY_FAILED.
   */
  static open(options: DiskOptions): Database {
    createFile(options.path);
    return Database.#open(options);
  }

  /** Opens a copy of the running store. Throws as `open` does, and if the file does not exist. */
  static reopen(options: DiskOptions): Database {
    return Database.#open({ ...options, isEarlierCopy: false });
  }

  static #open(options: DiskOptions): Database {
    const { path } = options;
    // In this mode, SQLite creates no file.
    const db = new DatabaseSync(`${pathToFileURL(path)}?mode=rw`, { timeout: 0 });
    try {
      // Set before the first access, so that the log's index is in private memory and the lock is never released.
      db.exec("PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE");
      const fresh = assertOurs(db, path);
      if (fresh) createSchema(db, options.newId);
      else if (options.isEarlierCopy) db.prepare("UPDATE store SET id = ?").run(options.newId);
      db.exec("COMMIT; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL");
      db.exec("BEGIN IMMEDIATE; COMMIT");
      if (!fresh) {
        assertSound(db, path);
        compact(db, path);
      }
      limitSize(db, options.fileBytesMax);
      const database = new Database(db);
      assertDurable(database.durability(), path);
      return database;
    } catch (error) {
      db.close();
      throw error;
    }
  }

  /** The path of the file, without symbolic links. The log is beside it. */
  get location(): string {
    return this.#db.location() ?? "";
  }

  durability(): Durability {
    return {
      journalMode: pragma(this.#db, "journal_mode") as string,
      synchronous: pragma(this.#db, "synchronous") as number,
      lockingMode: pragma(this.#db, "locking_mode") as string,
    };
  }

  head(): Opened {
    const { id, revision } = this.#db.prepare("SELECT id, revision FROM store").get() as {
      id: string;
      revision: number;
    };
    const leases = this.#db.prepare("SELECT id, ttl_ms AS ttlMs FROM leases ORDER BY id").all();
    return { id, revision, leases: leases as unknown as LeaseRow[], durability: this.durability() };
  }

  pages(): Iterable<ItemPage> {
    return readPages(this.#db);
  }

  commit(changes: Changes): void {
    this.#db.exec("BEGIN IMMEDIATE");
    try {
      for (const key of changes.deletes) {
        this.#delete.run(key);
        if (key === levelKey) this.#setFormat(undefined);
      }
      for (const row of changes.puts) {
        const { key, value, createRevision, modRevision, version, lease } = row;
        this.#put.run(key, value, createRevision, modRevision, version, lease);
        if (key === levelKey) this.#setFormat(value);
      }
      for (const { id, ttlMs } of changes.leasesGranted) this.#grant.run(id, ttlMs);
      for (const id of changes.leasesEnded) this.#end.run(id);
      this.#setRevision.run(changes.revision);
      this.#db.exec("COMMIT");
    } finally {
      // The transaction may still be open after a failure, or SQLite has rolled it back
      // (sqlite.org/lang_transaction.html).
      if (this.#db.isTransaction) this.#db.exec("ROLLBACK");
    }
  }

  #setFormat(level: Uint8Array | undefined): void {
    this.#db.exec(`PRAGMA user_version = ${formatAt(levelIn(level), schemaVersion)}`);
  }

  /** Moves all changes from the log into the file. */
  checkpoint(): void {
    this.#db.exec("PRAGMA wal_checkpoint(TRUNCATE)");
  }

  /** @param path an empty file, which is not flushed */
  copyTo(path: string): void {
    this.#db.prepare("VACUUM INTO ?").run(path);
  }

  close(): void {
    this.#db.close();
  }
}

/** Never opens an existing file: closing it would release this process's locks on it (fcntl(2)). */
function createFile(path: string): void {
  const directory = dirname(path);
  makeDirectory(directory, 0o700);
  try {
    closeSync(openSync(path, "wx", 0o600));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
    chmodSync(path, 0o600);
    return;
  }
  const handle = openSync(directory, "r");
  fsyncSync(handle);
  closeSync(handle);
}

/** Returns true when the file is empty. */
function assertOurs(db: DatabaseSync, path: string): boolean {
  const application = pragma(db, "application_id");
  const version = pragma(db, "user_version") as number;
  const { count } = db.prepare("SELECT count(*) AS count FROM sqlite_schema").get() as { count: number };
  if (application === 0 && version === 0 && count === 0) return true;
  if (application !== applicationId) {
    throw corrupt(path, "the SQLite file belongs to another program", "choose another path");
  }
  if (version === markerSchema) throw corrupt(path, "it marks a move to etcd, and is damaged", restoreAdvice);
  assertKnownFormat(path, version);
  return false;
}

function assertSound(db: DatabaseSync, path: string): void {
  const verdict = pragma(db, "quick_check(1)");
  if (verdict !== "ok") throw corrupt(path, String(verdict), restoreAdvice);
  const { last } = db.prepare("SELECT max(mod_revision) AS last FROM items").get() as { last: number | null };
  const { revision } = db.prepare("SELECT revision FROM store").get() as { revision: number };
  if ((last ?? 0) > revision)
    throw corrupt(path, "keys are newer than the revision of the store", restoreAdvice);
}

/** A file system without shared locks or a build without WAL would reduce durability without an error. */
function assertDurable(durability: Durability, path: string): void {
  const { journalMode, synchronous, lockingMode } = durability;
  if (journalMode === "wal" && synchronous === 2 && lockingMode === "exclusive") return;
  throw new FabricError(
    "STORE_UNAVAILABLE",
    `open store ${path}: SQLite runs with ${JSON.stringify(durability)} instead of wal, 2, exclusive`,
    { fix: "use a local file system", details: { path, ...durability } },
  );
}

function limitSize(db: DatabaseSync, fileBytesMax: number): void {
  db.exec(`PRAGMA max_page_count = ${Math.floor(fileBytesMax / (pragma(db, "page_size") as number))}`);
  // The log shrinks to this size after a checkpoint; it has no limit while a group is written.
  db.exec("PRAGMA journal_size_limit = 16777216");
}

export const restoreAdvice =
  "stop Heddle, move the file and its -wal file away, then restore a backup or start empty";

function corrupt(path: string, reason: string, advice: string): FabricError {
  return new FabricError("STORE_CORRUPT", `open store ${path}: ${reason}`, {
    fix: advice,
    details: { path, reason },
  });
}

function pragma(db: DatabaseSync, name: string): unknown {
  const row = db.prepare(`PRAGMA ${name}`).get();
  return row && Object.values(row)[0];
}

/** Creates the schema, inside a transaction. */
function createSchema(db: DatabaseSync, id: string): void {
  db.exec(`
    CREATE TABLE store (id TEXT NOT NULL, revision INTEGER NOT NULL) STRICT;
    ${createItems};
    CREATE TABLE leases (id TEXT PRIMARY KEY, ttl_ms INTEGER NOT NULL) STRICT, WITHOUT ROWID;
    PRAGMA application_id = ${applicationId};
    PRAGMA user_version = ${schemaVersion};
  `);
  db.prepare("INSERT INTO store (id, revision) VALUES (?, 1)").run(id);
}
