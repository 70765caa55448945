/**
 * The result of a process's last reload, in `<run-dir>/<role>.reload`. A signal has no answer, so `heddle reload` reads it
 * there. Unlike the API, this needs no token, and nobody but the process's user can read it.
 */
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { writeWhole } from "../base/files/index.ts";
import type { Role, RunningProcess } from "../daemon/index.ts";

export interface ReloadResult {
  /** Number of finished reloads. */
  readonly reloads: number;
  /** Why the last one was refused. */
  readonly refusal?: string;
  /** Changed settings that only a restart applies. */
  readonly needRestart: readonly string[];
}

/** @throws FILES_WRITE_FAILED */
export function writeReloadResult(runDir: string, role: Role, result: ReloadResult): void {
  writeWhole(pathOf(runDir, role), JSON.stringify({ pid: process.pid, ...result }), 0o600);
}

export function removeReloadResult(runDir: string, role: Role): void {
  rmSync(pathOf(runDir, role), { force: true });
}

/** Returns undefined if the process has not written one yet. */
export function readReloadResult(runDir: string, { role, pid }: RunningProcess): ReloadResult | undefined {
  try {
    const result = JSON.parse(readFileSync(pathOf(runDir, role), "utf8")) as ReloadResult & {
      readonly pid: number;
    };
    return result.pid === pid ? result : undefined;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

function pathOf(runDir: string, role: Role): string {
  return join(runDir, `${role}.reload`);
}
