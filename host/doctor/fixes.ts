/**
 * Fixes applied by `heddle doctor --fix`, with the commands that undo them, stored in the data directory. They are
 * recorded before they are applied, so that `heddle down --purge` restores the host even if the process was
 * interrupted.
 */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { makeDirectory, writeWhole } from "../../base/files/index.ts";
import { wordsOf } from "../../base/problems/index.ts";
import { shellLine } from "../../base/text/index.ts";
import type { Command, Fix, HostProblem } from "./check.ts";

export interface AppliedFix {
  readonly summary: string;
  /** Shell command line. */
  readonly done: string;
  readonly undo: string;
  /** Error of a failed fix, which was undone completely; absent after a success. */
  readonly error?: string;
}

const commandTimeoutMs = 30_000;

/** Applies all safe fixes and skips other problems. @throws FILES_DIRECTORY_FAILED, FILES_WRITE_FAILED */
export function applyFixes(dataDir: string, problems: readonly HostProblem[]): readonly AppliedFix[] {
  return problems.flatMap((problem): AppliedFix[] => {
    const { safeFix } = problem;
    if (!safeFix) return [];
    const before = readFixes(dataDir);
    storeFixes(dataDir, [safeFix, ...before]);
    const error = apply(safeFix);
    if (error !== undefined) storeFixes(dataDir, before);
    const { summary } = wordsOf(problem);
    const applied = { summary, done: shellLine(safeFix.commands), undo: shellLine(safeFix.reverse) };
    return [error === undefined ? applied : { ...applied, error }];
  });
}

/** Returns the commands of `undoFixes`, one line per command. */
export function plannedUndo(dataDir: string): readonly string[] {
  return readFixes(dataDir).flatMap(({ reverse }) => reverse.map((command) => shellLine([command])));
}

/**
 * Undoes all fixes in reverse order. A failed command does not stop the others, because an operator may already have
 * undone it.
 */
export function undoFixes(dataDir: string): readonly string[] {
  const planned = plannedUndo(dataDir);
  for (const { reverse } of readFixes(dataDir)) for (const command of reverse) execute(command);
  rmSync(fileIn(dataDir), { force: true });
  return planned;
}

function apply({ commands, reverse }: Fix): string | undefined {
  for (const command of commands) {
    const error = execute(command);
    if (error === undefined) continue;
    // If the first command fails, the undo could only remove what was there before.
    if (command !== commands[0]) for (const undo of reverse) execute(undo);
    return error;
  }
  return undefined;
}

/** Runs a command and returns its error, if any. */
function execute([program = "", ...args]: Command): string | undefined {
  const { status, stderr, error } = spawnSync(program, args, { encoding: "utf8", timeout: commandTimeoutMs });
  if (status === 0) return undefined;
  return `${program}: ${error?.message ?? (stderr.trim() || `it ended with status ${status}`)}`;
}

function fileIn(dataDir: string): string {
  return join(dataDir, "host-fixes.json");
}

function readFixes(dataDir: string): readonly Fix[] {
  const path = fileIn(dataDir);
  return existsSync(path) ? (JSON.parse(readFileSync(path, "utf8")) as readonly Fix[]) : [];
}

function storeFixes(dataDir: string, fixes: readonly Fix[]): void {
  makeDirectory(dataDir, 0o700);
  if (fixes.length === 0) rmSync(fileIn(dataDir), { force: true });
  else writeWhole(fileIn(dataDir), `${JSON.stringify(fixes)}\n`, 0o600);
}
