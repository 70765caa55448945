/**
 * Runs a program: exit status 0 passes, 1 warns, any other is critical. The program leads its own process group. The
 * whole group is killed at the timeout, so that no children of a shell are left behind. The run ends when the program
 * exits, even if a child keeps its output open.
 */

import { type ChildProcess, spawn } from "node:child_process";
import type { Timer } from "../../base/clock/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import { OutputTail } from "./output.ts";
import type { CheckFields, ProbeContext, ProbeResult, ProbeType, Timing } from "./probe.ts";

export interface ScriptProbe extends Timing {
  readonly kind: "script";
  readonly args: readonly string[];
}

export const scriptProbe: ProbeType<ScriptProbe> = {
  kind: "script",
  field: "Args",
  options: ["scriptargs"],
  isProgram: true,
  isSelected: (fields) => containerOf(fields) === "" && programOf(fields).length > 0,
  read: (fields) => ({ args: programOf(fields) }),
  problemOf: ({ args }) => (args[0] ? undefined : "the program is missing"),
  run: runScript,
};

/** The program and its arguments; a script and a program in a container have the same fields. */
export function programOf(fields: CheckFields): readonly string[] {
  return fields.texts("args", "scriptargs") ?? [];
}

export function containerOf(fields: CheckFields): string {
  return fields.text("dockercontainerid") ?? "";
}

/** Time to read the remaining output after the exit. */
const drainMs = 100;

function runScript(probe: ScriptProbe, context: ProbeContext): Promise<ProbeResult> {
  const { clock, limits, signal, timeoutMs } = context;
  const [program = "", ...args] = probe.args;
  return new Promise((resolve) => {
    const tail = new OutputTail(limits.outputMaxBytes);
    const child = spawn(program, args, { detached: true, stdio: ["ignore", "pipe", "pipe"] });
    let drain: Timer | undefined;
    const finish = (result: ProbeResult) => {
      drain?.cancel();
      signal.removeEventListener("abort", onAbort);
      child.stdout.destroy();
      child.stderr.destroy();
      resolve(result);
    };
    const onAbort = () => {
      killGroup(child);
      finish({ status: "critical", output: `Timed out (${formatDuration(timeoutMs)}) running check` });
    };
    child.stdout.on("data", (chunk: Buffer) => tail.push(chunk));
    child.stderr.on("data", (chunk: Buffer) => tail.push(chunk));
    child.once("error", (error) => finish({ status: "critical", output: error.message }));
    child.once("exit", (code, killedBy) => {
      const end = () => finish({ status: statusOfExit(code), output: outputOf(tail, killedBy) });
      child.once("close", end);
      drain = clock.setTimer(drainMs, end);
    });
    signal.addEventListener("abort", onAbort, { once: true });
    if (signal.aborted) onAbort();
  });
}

export function statusOfExit(code: number | null): ProbeResult["status"] {
  if (code === 0) return "passing";
  return code === 1 ? "warning" : "critical";
}

function outputOf(tail: OutputTail, killedBy: NodeJS.Signals | null): string {
  return killedBy === null ? tail.text() : `${tail.text()}ended by ${killedBy}`;
}

function killGroup(child: ChildProcess): void {
  if (child.pid === undefined) return;
  try {
    process.kill(-child.pid, "SIGKILL");
  } catch (error) {
    // ESRCH: the whole group has ended in the meantime.
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}
