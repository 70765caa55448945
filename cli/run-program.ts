/** Runs the command line. */
import { type Command, CommanderError } from "commander";
import { withoutMark } from "../base/files/index.ts";
import { declareFeatures } from "../features/declare-features.ts";
import { chosenCommand, fullName } from "./chosen-command.ts";
import { serverSubcommands } from "./definitions/servers.ts";
import { exitStatusOf, reportError } from "./exit.ts";
import { processCommands, processDefinitions, programWith } from "./root-command.ts";

export { loadProcesses } from "./definitions/processes.ts";

/** Runs the command line of this process and sets its exit status. */
export async function runProgram(): Promise<void> {
  declareFeatures();
  cleanVariables();
  // Without a listener, Node opens its debugger to every local user. Consul's users send this signal for telemetry.
  process.on("SIGUSR1", () => undefined);
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    // The reader may close the pipe early, as `head` does. Every command's output is finite, so there is nothing to stop.
    if (error.code !== "EPIPE") throw error;
  });
  let program: Command | undefined;
  try {
    const [first = "", second = ""] = process.argv.slice(2);
    // A process would keep the code of all other commands in memory.
    program = processCommands.includes(first)
      ? programWith(processDefinitions)
      : (await import("./program.ts")).createProgramFor(first);
    // For other commands, `--version` may also follow the command.
    program.enablePositionalOptions(
      ["watch", "lock"].includes(first) || (first === "server" && serverSubcommands.includes(second)),
    );
    await program.parseAsync();
  } catch (error) {
    // Commander also throws after it has printed a help text or the version.
    if (error instanceof CommanderError && (error.exitCode === 0 || error.code === "commander.help"))
      process.exitCode = error.exitCode === 0 ? 0 : 2;
    else await fail(error, program && chosenCommand(program));
  }
}

async function fail(thrown: unknown, command: Command | undefined): Promise<void> {
  const error =
    command && thrown instanceof CommanderError
      ? (await import("./usage-error.ts")).usageError(thrown, command)
      : thrown;
  reportError(error, command ? fullName(command) : "heddle", process.argv.includes("--json"));
  process.exitCode = exitStatusOf(error);
}

/** Removes the carriage return or byte-order mark that environment files saved on Windows leave on their values. */
function cleanVariables(): void {
  for (const [name, value = ""] of Object.entries(process.env))
    if (/^(?:HEDDLE|CONSUL)_/.test(name)) process.env[name] = withoutMark(value).trim();
}
