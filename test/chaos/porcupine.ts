/**
 * Gets a second opinion on histories from a checker that shares no code with `judge`, such as a small program around
 * Porcupine (github.com/anishathalye/porcupine). `HEDDLE_TEST_PORCUPINE=PATH` names that program.
 *
 * The program reads `[{ "key": KEY, "history": [OPERATION, …] }, …]` on its standard input. An operation has the fields of
 * `Operation` in linearizable.ts, without those that are undefined: an empty register has no `value` or `expected`, and a lost
 * response has neither `returnedMs` nor `swapped`. Each register is empty at first. The program exits with 0 if all histories
 * are linearizable.
 */
import { tryRun } from "../lab/command.ts";
import type { Operation } from "./linearizable.ts";

/** Prints the program's output, and returns it if the program objects. Does nothing unless the variable is set. */
export function objectionOfPorcupine(
  registers: readonly { readonly key: string; readonly history: readonly Operation[] }[],
): string | undefined {
  const program = process.env["HEDDLE_TEST_PORCUPINE"];
  if (!program) return undefined;
  const { status, stdout, stderr } = tryRun([program], { input: JSON.stringify(registers, fields) });
  process.stdout.write(stdout);
  return status === 0 ? undefined : stdout + stderr;
}

const fields = ["key", "history", "kind", "value", "expected", "swapped", "invokedMs", "returnedMs"];
