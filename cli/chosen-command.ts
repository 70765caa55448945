/** Tells which command a command line has chosen, for the words of its errors. */
import type { Command } from "commander";

/** Returns the last command that the parser has reached. */
export function chosenCommand(parent: Command): Command {
  const [word = ""] = parent.args;
  const child = parent.commands.find((each) => each.name() === word || each.aliases().includes(word));
  return child ? chosenCommand(child) : parent;
}

/** Returns, for example, `heddle kv get`. */
export function fullName(command: Command): string {
  return command.parent ? `${fullName(command.parent)} ${command.name()}` : command.name();
}
