/**
 * Runs a check or reload command of the operator's by `sh`, with a time limit. It has a process group of its own, so that all of
 * it ends at the limit, and Ctrl-C does not interrupt a reload.
 *
 * A check sees the new files in place of the old ones: they are mounted over them in a mount namespace that only the check has
 * (mount_namespaces(7)). Programs such as nginx can thus check their whole configuration before anything is replaced.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync } from "node:fs";
import { systemClock, waitAtMost } from "../../base/clock/index.ts";
import { type ErrorCode, FabricError } from "../../base/errors/index.ts";
import { printableLines } from "../../base/files/index.ts";
import { openPipe } from "../../kernel/index.ts";
import { renderLimits } from "../limits.ts";

/** Time for output that is still in the pipe when a program has failed. A background process may keep the pipe open. */
const drainMs = 2000;
const mountFailed = 113;

export interface Mount {
  readonly from: string;
  readonly over: string;
}

/** Runs `command` while each file appears in the place of another one. @throws RENDER_CHECK_FAILED */
export async function runCheck(command: string, mounts: readonly Mount[]): Promise<void> {
  if (mounts.length === 0) return runShell("check", "RENDER_CHECK_FAILED", ["sh", "-c", command], command);
  const mountAll = `while [ $# -gt 1 ]; do mount --bind "$1" "$2" || exit ${mountFailed}; shift 2; done; exec sh -c "$1"`;
  const places = mounts.flatMap(({ from, over }) => [from, over]);
  const asRoot = process.getuid?.() === 0 ? [] : ["--map-root-user"];
  const inside = ["unshare", "--mount", ...asRoot, "sh", "-c", mountAll, "sh", ...places, command];
  return runShell("check", "RENDER_CHECK_FAILED", inside, command);
}

/** @throws RENDER_RELOAD_FAILED */
export function runReload(command: string): Promise<void> {
  return runShell("reload", "RENDER_RELOAD_FAILED", ["sh", "-c", command], command);
}

async function runShell(
  what: "check" | "reload",
  code: ErrorCode,
  [program = "", ...args]: readonly string[],
  command: string,
): Promise<void> {
  const { commandTimeoutMs, outputCharsMax } = renderLimits;
  const { child, relay } = start(program, args);
  let output = "";
  // The last lines name the cause.
  relay.stdout?.setEncoding("utf8").on("data", (part: string) => {
    output = `${output}${part}`.slice(-outputCharsMax);
  });
  const drained = once(relay, "close").catch(() => undefined);
  const exited = once(child, "exit").catch((error: Error) => [error.message, null]);
  const ended = await waitAtMost(systemClock, commandTimeoutMs, exited);
  const [status, signal] = ended ?? [];
  const cause = ended
    ? signal === null
      ? `status ${status}`
      : `ended by ${signal}`
    : `timed out after ${commandTimeoutMs / 1000} s${kill(child) ? "" : ", and this user may not end it"}`;
  if (status !== 0) await waitAtMost(systemClock, drainMs, drained);
  relay.stdout?.destroy();
  relay.unref();
  child.unref();
  if (status === 0) return;
  throw new FabricError(code, `${what} by \`${command}\`: ${cause}${adviceOn(status, output)}`, {
    details: { command, output: printableLines(output.trim()) },
  });
}

/**
 * Starts the program, and a relay that passes on its output. When the renderer stops reading or exits, the relay discards the
 * rest. A program that the command left in the background thus never gets SIGPIPE. The relay ends with the last writer.
 */
function start(program: string, args: readonly string[]): { child: ChildProcess; relay: ChildProcess } {
  const { reader, writer } = openPipe();
  try {
    return {
      relay: spawn("sh", ["-c", "cat; exec cat >/dev/null"], {
        detached: true,
        stdio: [reader, "pipe", "ignore"],
      }),
      child: spawn(program, args, { detached: true, stdio: ["ignore", writer, writer] }),
    };
  } finally {
    closeSync(reader);
    closeSync(writer);
  }
}

/** Returns false if the processes belong to another user, as after sudo. */
function kill({ pid }: ChildProcess): boolean {
  try {
    if (pid !== undefined) process.kill(-pid, "SIGKILL");
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ESRCH";
  }
}

function adviceOn(status: unknown, output: string): string {
  const text = output.trim().replaceAll(/\s*\n\s*/g, "; ");
  const isRefused = status === mountFailed || /^unshare: /.test(output);
  const advice = isRefused
    ? "; new files cannot be mounted over the old ones: run this as root, or use {} for the new file in --check"
    : "";
  return `${text === "" ? "" : `: ${text}`}${advice}`;
}
