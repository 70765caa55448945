/** Programs that a command runs. One argument alone is a line for the shell; several are a program and its arguments. */
import { type ChildProcess, type StdioOptions, spawn } from "node:child_process";
import { constants } from "node:os";
import { FabricError } from "../base/errors/index.ts";
import { systemReason } from "../base/files/index.ts";

export interface ChildOptions {
  readonly stdio: StdioOptions;
  readonly env: Readonly<Record<string, string>>;
}

export interface Child {
  readonly process: ChildProcess;
  /** Exit status, or 128 and the number of the signal that ended it, as in a shell. @throws CLI_SYSTEM if it did not start */
  readonly ended: Promise<number>;
}

export function startChild([program = "", ...args]: readonly string[], options: ChildOptions): Child {
  const { stdio, env } = options;
  const child = spawn(program, args, {
    stdio,
    env: { ...process.env, ...env },
    shell: args.length === 0 ? "/bin/sh" : false,
  });
  const ended = new Promise<number>((resolve, reject) => {
    child.once("error", (cause) =>
      reject(new FabricError("CLI_SYSTEM", `run ${program}: ${systemReason(cause)}`, { cause })),
    );
    child.once("exit", (code, signal) => resolve(code ?? 128 + (signal ? constants.signals[signal] : 0)));
  });
  return { process: child, ended };
}
