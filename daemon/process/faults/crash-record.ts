/**
 * The recent crashes of a role on this machine, in `<run-dir>/<role>.crashes`. A process marks the file at its start, and removes the
 * mark when it is asked to stop. A mark without its process therefore shows a crash, also one that left no error, such as `kill -9`.
 *
 * Times count from the boot, so a wrong clock changes nothing. A record of another boot is void, so a power cut is no crash.
 */
import { readFileSync, rmSync } from "node:fs";
import { uptime } from "node:os";
import { join } from "node:path";
import { writeWhole } from "../../../base/files/index.ts";
import { crashLimits } from "../limits.ts";
import { type Role, roles } from "../pid-file.ts";

export interface CrashRecord {
  /** The release whose crashes these are. */
  readonly version: string;
  /** The process that has started, and was not asked to stop. */
  readonly pid?: number | undefined;
  /** The times of the crashes within `crashMemoryMs`, oldest first. */
  readonly crashesMs: readonly number[];
  /** The error of the last of them that recorded one. */
  readonly error?: string | undefined;
  /** True if the last crash recorded no error. */
  readonly wasKilled?: boolean | undefined;
  /** Set until the next start if the process ended with an error. A refused start is no crash. */
  readonly ended?:
    | { readonly kind: "crash" }
    | { readonly kind: "refusal"; readonly error: string }
    | undefined;
}

export function sinceBootMs(): number {
  return Math.round(uptime() * 1000);
}

/** Returns the record with a further crash. */
export function withCrash(record: CrashRecord, atMs: number, error?: string): CrashRecord {
  return {
    version: record.version,
    crashesMs: [...recentCrashes(record, atMs), atMs].slice(-crashLimits.crashesKeptMax),
    error: error ?? record.error,
    wasKilled: error === undefined,
    ended: { kind: "crash" },
  };
}

export function recentCrashes({ crashesMs }: CrashRecord, nowMs: number): readonly number[] {
  return crashesMs.filter((atMs) => nowMs - atMs < crashLimits.crashMemoryMs);
}

/** Returns undefined if there is no record of this boot, or none that this user can read. */
export function readCrashRecord(runDir: string, role: Role): CrashRecord | undefined {
  try {
    const { boot, ...record } = JSON.parse(readFileSync(crashRecordPath(runDir, role), "utf8"));
    return boot === bootId() && record.crashesMs.every(Number.isFinite) ? record : undefined;
  } catch {
    return undefined;
  }
}

/** A record that tells nothing leaves no file. @throws FILES_WRITE_FAILED */
export function writeCrashRecord(runDir: string, role: Role, record: CrashRecord): void {
  const path = crashRecordPath(runDir, role);
  if (record.pid === undefined && record.crashesMs.length === 0 && !record.ended)
    rmSync(path, { force: true });
  else writeWhole(path, JSON.stringify({ boot: bootId(), ...record }), 0o600);
}

/** For a machine on which no process runs, because the operator wants none. */
export function removeCrashRecords(runDir: string): void {
  for (const role of roles)
    if (readCrashRecord(runDir, role)) rmSync(crashRecordPath(runDir, role), { force: true });
}

export function crashRecordPath(runDir: string, role: Role): string {
  return join(runDir, `${role}.crashes`);
}

function bootId(): string {
  return readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
}
