/**
 * Creates a directory and its missing parents: one mkdir(2) per directory, each tried once. Node's `mkdir` with
 * `recursive` loops forever where a file system returns ENOENT below an existing directory, as /proc and /sys do, and
 * only SIGKILL ends that loop.
 */

import { mkdirSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { FabricError, messageOf } from "../errors/index.ts";

/** Leaves existing directories unchanged. `mode` applies to each new one. @throws FILES_DIRECTORY_FAILED */
export function makeDirectory(path: string, mode: number): void {
  const missing: string[] = [];
  for (let at = resolve(path); !isDirectory(at, path); at = dirname(at)) missing.unshift(at);
  for (const each of missing) {
    try {
      mkdirSync(each, { mode });
    } catch (cause) {
      // Another process created it first, or the existing entry is not a directory.
      if (codeOf(cause) !== "EEXIST" || !isDirectory(each, path)) throw failed(path, each, cause);
    }
  }
}

function isDirectory(path: string, target: string): boolean {
  try {
    return statSync(path).isDirectory();
  } catch (cause) {
    if (["ENOENT", "ENOTDIR"].includes(codeOf(cause))) return false;
    throw failed(target, path, cause);
  }
}

function failed(path: string, at: string, cause: unknown): FabricError {
  const code = codeOf(cause);
  const why = reasons[code] ?? messageOf(cause);
  const fix =
    why === refused ? "run this as root, or name another path" : "name another path, or create it manually";
  return new FabricError("FILES_DIRECTORY_FAILED", `make directory ${path}: ${at}: ${why}`, {
    fix,
    cause,
    details: { path, at, code },
  });
}

const refused = "permission denied";
const reasons: Readonly<Record<string, string>> = {
  EACCES: refused,
  EPERM: refused,
  EEXIST: "it exists and is not a directory",
  ENOTDIR: "its parent is not a directory",
  ENOENT: "its file system allows no directories there",
  EROFS: "its file system is read-only",
  ENOSPC: "its file system is full",
};

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? "";
}
