/**
 * One run of a complete backup through the local server: it saves, hands the file to the operator's command, and tells the
 * server the outcome, for the status of the fabric. A report that fails is only noted, because it must neither fail a good
 * backup nor hide the error of a bad one.
 */
import { resolve } from "node:path";
import type { BackupOutcome } from "../api/index.ts";
import { systemClock } from "../base/clock/index.ts";
import { type ErrorCode, isFabricError, messageOf } from "../base/errors/index.ts";
import { printable } from "../base/files/index.ts";
import { runBackupCommand } from "./backup-command.ts";
import type { BackupOutput } from "./backup-output.ts";
import { connectServer } from "./connection.ts";
import type { RemoteOptions } from "./options.ts";

const errorCharsMax = 500;
const retryMs = 5000;
/** A server restarts when its quorum is recovered, and only its agent answers meanwhile. */
const outageCodes: readonly ErrorCode[] = ["STORE_UNAVAILABLE", "API_UNREACHABLE", "API_SOCKET_ONLY"];

export interface BackupJob {
  /** As the operator has named it; `-` for standard output. */
  readonly file: string;
  /** Absent for a backup that a person makes, and whose failure that person sees. */
  readonly everyMs: number | undefined;
  /** Returns the operator's command, which needs `everyMs` and gets half of that time. It is called after the backup. */
  readonly command: () => Promise<string | undefined>;
}

/** @throws CLI_BACKUP_COMMAND, and what `save` throws */
export async function runBackupJob<T extends { readonly output: BackupOutput }>(
  options: RemoteOptions,
  { file, everyMs, command }: BackupJob,
  save: () => Promise<T>,
): Promise<T> {
  const report = (ending: Pick<BackupOutcome, "error" | "isSaved">) =>
    connectServer(options).send(
      "POST",
      "/v1/heddle/backups",
      JSON.stringify({ file: file === "-" ? "standard output" : resolve(file), everyMs, ...ending }),
    );
  const failed = (progress: Pick<BackupOutcome, "isSaved">) => async (error: unknown) => {
    if (everyMs !== undefined)
      await report({ error: messageOf(error).slice(0, errorCharsMax), ...progress }).catch(() => undefined);
    throw error;
  };
  const saved = await afterOutage(save, everyMs ?? 0).catch(failed({}));
  if (saved.output.discards) return saved;
  const handOver = async (timeoutMs: number) => {
    const line = await command();
    if (line) await runBackupCommand(line, file, timeoutMs);
  };
  if (everyMs && saved.output.file !== undefined)
    await handOver(everyMs / 2).catch(failed({ isSaved: true }));
  await report({}).catch((error: unknown) =>
    note(`the backup is good, but the status may lack it: ${messageOf(error)}`),
  );
  return saved;
}

/**
 * Waits for a store that has lost its quorum. The status names that loss already, and a failed backup would remain a
 * problem for up to an interval after the repair.
 */
async function afterOutage<T>(save: () => Promise<T>, waitMaxMs: number): Promise<T> {
  const endMs = systemClock.monotonicMs() + waitMaxMs;
  for (let isWaiting = false; ; isWaiting = true) {
    try {
      return await save();
    } catch (error) {
      const codes = isWaiting ? outageCodes : (["STORE_UNAVAILABLE"] as const);
      const isOutage = codes.some((code) => isFabricError(error, code));
      if (!isOutage || systemClock.monotonicMs() + retryMs > endMs) throw error;
      if (!isWaiting) note(`the backup waits for the store: ${messageOf(error)}`);
      await systemClock.sleep(retryMs);
    }
  }
}

function note(text: string): void {
  process.stderr.write(`heddle: ${printable(text)}\n`);
}
