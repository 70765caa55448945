/**
 * Runs a program: exit status 0 passes, 1 warns, any other is critical. The program leads its own process group. The
 * whole group is killed if the run is cut short, so that no children of a shell are left behind. The run ends when the
 * program exits, even if a child keeps its output open. As in Consul, that child goes on, because it may be a daemon.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { type OutputTail, programOutput } from "./output.ts";
import type { CheckFields, ProbeContext, ProbeResult, ProbeType, Timing } from "./probe.ts";
import { destroy } from "./probe-scope.ts";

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
  flawOf: argumentFlaw,
  run: runScript,
};

/** The program and its arguments; a script and a program in a container have the same fields. */
export function programOf(fields: CheckFields): readonly string[] {
  return fields.texts("args", "scriptargs") ?? [];
}

export function argumentFlaw({ args }: Pick<ScriptProbe, "args">): string | undefined {
  return args.some((arg) => arg.includes("\0")) ? "one of its arguments has a NUL character" : undefined;
}

export function containerOf(fields: CheckFields): string {
  return fields.text("dockercontainerid") ?? "";
}

/** `spawn` blocks the process until the program is loaded, which never happens on a hung share. This shell waits instead. */
const execArguments = ["-c", 'exec "$@"', "heddle"];
/**
 * Node's options `uid` and `gid` would drop the user's further groups, and keep the agent's environment. A number may have lost its
 * account, as by the purge of Consul's package. `--reset-env` would give it root's variables.
 */
const userArguments = [
  "-c",
  `user=$1; shift
case $user in *[!0-9]*) ;; *) id -- "$user" >/dev/null 2>&1 ||
  exec setpriv --reuid="$user" --regid=65534 --clear-groups -- env -i PATH=/usr/local/bin:/usr/bin:/bin HOME=/ /bin/sh -c 'exec "$@"' heddle "$@";; esac
group=$(id -g -- "$user") || exit 2
exec setpriv --reuid="$user" --regid="$group" --init-groups --reset-env -- "$@"`,
  "heddle",
];
/** Time to read the remaining output after the exit. */
const drainMs = 100;

function runScript(probe: ScriptProbe, context: ProbeContext): Promise<ProbeResult> {
  const { clock, scope, scriptUser } = context;
  const shell = scriptUser === undefined ? execArguments : [...userArguments, scriptUser];
  return new Promise((resolve, reject) => {
    const { tail, onOutput } = programOutput(context);
    const child = scope.own(
      spawn("/bin/sh", [...shell, ...probe.args], {
        detached: true,
        stdio: ["ignore", "pipe", "pipe"],
      }),
      killGroup,
    );
    child.once("error", reject);
    // Without free descriptors, the child has no pipes and reports an error.
    for (const pipe of [child.stdout, child.stderr]) if (pipe) scope.own(pipe, destroy).on("data", onOutput);
    const onExit = (code: number | null, killedBy: NodeJS.Signals | null) => {
      const end = () => resolve({ status: statusOfExit(code), output: outputOf(tail, killedBy) });
      child.once("close", end);
      const drain = clock.setTimer(drainMs, end);
      scope.defer(() => drain.cancel());
    };
    child.once("exit", onExit);
    scope.defer(() => child.off("exit", onExit));
  });
}

export function statusOfExit(code: number | null): ProbeResult["status"] {
  if (code === 0) return "passing";
  return code === 1 ? "warning" : "critical";
}

function outputOf(tail: OutputTail, killedBy: NodeJS.Signals | null): string {
  if (killedBy !== null) tail.push(Buffer.from(`ended by ${killedBy}`));
  return tail.text();
}

function killGroup(child: ChildProcess): void {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  try {
    process.kill(-child.pid, "SIGKILL");
  } catch (error) {
    // ESRCH: the whole group has ended. EPERM: the rest of it runs as another user, for example under sudo.
    if (!["ESRCH", "EPERM"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  }
}
