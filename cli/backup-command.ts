/**
 * The operator's command that takes a backup off the machine, such as `age … | rclone rcat …`.
 * It gets the checked file on standard input.
 *
 * Always holds: its standard output is discarded, because a mistaken command would print the fabric's secrets into the
 * journal. A failure of any program of a pipeline counts. So does a job in the background that outlasts the shell, because
 * nobody would learn whether its copy has arrived. A daemon, such as the one of ssh or gpg, leaves the process group and may stay.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, openSync } from "node:fs";
import { basename, resolve } from "node:path";
import { systemClock, waitAtMost } from "../base/clock/index.ts";
import { FabricError } from "../base/errors/index.ts";
import { sendSignal } from "../base/process/index.ts";
import { formatDuration } from "../base/text/index.ts";
import { onStopSignals } from "./stop-signals.ts";

/** The end of the command's standard error that the failure quotes. */
const quotedCharsMax = 300;
/** Time in which the other programs of the command may end after its shell. */
const backgroundWaitMs = 3000;

/** @throws CLI_BACKUP_COMMAND */
export async function runBackupCommand(command: string, file: string, timeoutMs: number): Promise<void> {
  // Debian's /bin/sh lacks pipefail, and that of Alpine has it.
  const shell = existsSync("/bin/bash") ? "/bin/bash" : "/bin/sh";
  const input = openSync(file, "r");
  const child = spawn(shell, ["-e", "-o", "pipefail", "-c", command], {
    stdio: [input, "ignore", "pipe"],
    env: { ...process.env, HEDDLE_BACKUP_NAME: basename(file), HEDDLE_BACKUP_FILE: resolve(file) },
    // Its own process group, so that all programs of a pipeline can be ended.
    detached: true,
  });
  closeSync(input);
  let output = "";
  child.stderr?.setEncoding("utf8").on("data", (text: string) => {
    output = (output + text).slice(-quotedCharsMax);
  });
  let stopped: string | undefined;
  const stop = (why: string) => {
    stopped = why;
    if (child.pid !== undefined) sendSignal(-child.pid, "SIGKILL");
    child.stderr?.destroy();
  };
  const timer = setTimeout(stop, timeoutMs, `did not end within ${formatDuration(timeoutMs)}`);
  const stopListening = onStopSignals(() => stop("was interrupted"));
  try {
    const closed = new Promise((resolve) => child.once("close", () => resolve(true)));
    const [status, signal] = await once(child, "exit");
    const isClosed = await waitAtMost(systemClock, backgroundWaitMs, closed);
    const hasJobs = !isClosed && child.pid !== undefined && hasMembers(child.pid);
    if (hasJobs)
      stop(stopped ?? "left a job in the background, which was ended; add `wait $!` after that job");
    if (status === 0 && stopped === undefined) return;
    const quoted = output.trim().replace(/\s*\n\s*/g, " / ");
    throw new FabricError(
      "CLI_BACKUP_COMMAND",
      `run backup-command: it ${stopped ?? `ended with ${signal ?? `status ${status}`}`}${quoted && ` (${quoted})`}; the backup ${file} itself is good`,
    );
  } finally {
    clearTimeout(timer);
    child.stderr?.destroy();
    stopListening();
  }
}

function hasMembers(group: number): boolean {
  try {
    return process.kill(-group, 0);
  } catch {
    return false;
  }
}
