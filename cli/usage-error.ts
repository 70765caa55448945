/** Turns commander's refusal of a command line into an error like all others, with a hint as its fix. */
import type { Command, CommanderError } from "commander";
import { FabricError } from "../base/errors/index.ts";
import { fullName } from "./chosen-command.ts";
import { commandHint, optionHint } from "./usage-hints.ts";

/** `command` is the last one that the parser has reached. */
export function usageError({ code, message }: CommanderError, command: Command): FabricError {
  const refused = (cause: string, hint?: string) =>
    new FabricError("CLI_USAGE", cause, { fix: hint ?? `see \`${fullName(command)} --help\`` });
  const [word = "-"] = command.args;
  // `heddle server` also runs by itself, so commander takes an unknown command for an argument.
  if (command.commands.length > 0 && !word.startsWith("-"))
    return refused(`unknown command '${word}'`, commandHint(command));
  // The value may be a secret.
  const flag = code === "commander.unknownOption" ? /'(-[^=']*)/.exec(message)?.[1] : undefined;
  if (flag !== undefined) return refused(`unknown option '${flag}'`, optionHint(command, flag));
  return refused(message.replace(/^error: |\.$/g, ""));
}
