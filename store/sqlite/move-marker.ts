/**
 * The file that takes the place of an embedded store after its move to etcd. It is a small SQLite file with schema 2, so
 * that no process serves outdated data or founds an empty fabric at that path.
 *
 * Always holds: the file of a real store is never opened here. Closing it would release this process's locks on it
 * (fcntl(2)), so the size alone tells the two apart.
 */
import { closeSync, fsyncSync, openSync, renameSync, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import type { SecureContext } from "node:tls";
import type { EngineAccess } from "../engine-access.ts";

/** "HDDL": distinguishes a store from other SQLite files, also for the program `file`. */
export const applicationId = 0x4844444c;
export const markerSchema = 2;
/** A store has at least four pages of 4 KiB. */
const storeBytesMin = 16_384;

/** An etcd, as `--store` and the options beside it would name it. */
export interface StoreLocation {
  readonly spec: string;
  readonly access?: EngineAccess;
  /** For members that change: calls the listener now and after each change. Returns a function that unsubscribes. */
  readonly followSpec?: (listener: (spec: string) => void) => () => void;
  /** Returns the certificates that have replaced the files of `access`, for the connections from then on. */
  readonly newIdentity?: (() => SecureContext | undefined) | undefined;
}

export interface MoveMarker extends StoreLocation {
  /** Id of the move, which the store's record in etcd also has. */
  readonly move: string;
}

/** Writes and flushes a marker, replacing what an earlier attempt left. Throws the errors of SQLite and the system. */
export function writeMarker(path: string, marker: MoveMarker): void {
  writeFileSync(path, "", { mode: 0o600 });
  const db = new (process.getBuiltinModule("node:sqlite").DatabaseSync)(path);
  try {
    db.exec(`
      PRAGMA page_size = 512;
      PRAGMA journal_mode = OFF;
      PRAGMA application_id = ${applicationId};
      PRAGMA user_version = ${markerSchema};
      CREATE TABLE moved (marker TEXT NOT NULL) STRICT;
    `);
    db.prepare("INSERT INTO moved (marker) VALUES (?)").run(JSON.stringify(marker));
  } finally {
    db.close();
  }
  syncPath(path);
}

/** Puts a marker at the path of a store that has no data, in one step. Throws as `writeMarker` does. */
export function placeMarker(path: string, marker: MoveMarker): void {
  writeMarker(`${path}.moved`, marker);
  renameSync(`${path}.moved`, path);
  syncPath(dirname(path));
}

/** Returns undefined for every other file, and for a missing one. Opening the path as a store reports what is wrong with it. */
export function readMarker(path: string): MoveMarker | undefined {
  try {
    const { size } = statSync(path);
    if (size === 0 || size >= storeBytesMin) return undefined;
    const { DatabaseSync } = process.getBuiltinModule("node:sqlite");
    const db = new DatabaseSync(path, { readOnly: true, timeout: 1000 });
    try {
      if (db.prepare("PRAGMA user_version").get()?.["user_version"] !== markerSchema) return undefined;
      return JSON.parse(String(db.prepare("SELECT marker FROM moved").get()?.["marker"])) as MoveMarker;
    } finally {
      db.close();
    }
  } catch {
    return undefined;
  }
}

/** Flushes a file or a directory. */
export function syncPath(path: string): void {
  const handle = openSync(path, "r");
  try {
    fsyncSync(handle);
  } finally {
    closeSync(handle);
  }
}
