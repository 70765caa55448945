/**
 * Runs a program in a container: exit status 0 passes, 1 warns, any other is critical. After the timeout the program
 * may continue to run: a container engine cannot end it, only stop sending its output.
 */
import { programOutput } from "./output.ts";
import { invalidCheck, type ProbeContext, type ProbeResult, type ProbeType, type Timing } from "./probe.ts";
import { argumentFlaw, containerOf, programOf, statusOfExit } from "./script-probe.ts";

export interface ExecProbe extends Timing {
  readonly kind: "exec";
  readonly container: string;
  readonly args: readonly string[];
}

export const execProbe: ProbeType<ExecProbe> = {
  kind: "exec",
  field: "DockerContainerID",
  // The shell of Consul's older form is accepted and not needed.
  options: ["args", "scriptargs", "shell"],
  isProgram: true,
  isSelected: (fields) => containerOf(fields) !== "",
  read(fields) {
    const args = programOf(fields);
    if (args.length === 0) throw invalidCheck("DockerContainerID needs Args");
    return { container: containerOf(fields), args };
  },
  problemOf({ container, args }) {
    if (container === "") return "the container is missing";
    return args[0] ? undefined : "the program is missing";
  },
  flawOf: (probe) =>
    probe.container.isWellFormed() ? argumentFlaw(probe) : "the name of its container is not valid Unicode",
  run: runInContainer,
};

async function runInContainer(probe: ExecProbe, context: ProbeContext): Promise<ProbeResult> {
  const { exec, scope } = context;
  if (!exec) return { status: "critical", output: "this node has no container engine" };
  const { tail, onOutput } = programOutput(context);
  const ending = new AbortController();
  let isRunning = true;
  // A finished request has returned its connection to the engine's pool.
  scope.defer(() => isRunning && ending.abort());
  const { exitCode } = await exec(probe.container, probe.args, { signal: ending.signal, onOutput });
  isRunning = false;
  return { status: statusOfExit(exitCode), output: tail.text() };
}
