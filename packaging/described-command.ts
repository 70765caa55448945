/**
 * The command definitions as plain data, from which the manual, completions and configuration file are
 * generated.
 */
import type { Argument, Command, Option } from "commander";

export interface DescribedOption {
  /** The flag alone, such as `--log-level`. */
  readonly flag: string;
  /** With its value: `--log-level <level>`. */
  readonly usage: string;
  readonly description: string;
  readonly takesValue: boolean;
  readonly repeatable: boolean;
  readonly required: boolean;
  readonly choices: readonly string[];
  readonly defaultValue?: string;
  readonly variable?: string;
}

export interface DescribedArgument extends Pick<DescribedOption, "description" | "defaultValue"> {
  readonly name: string;
}

export interface DescribedCommand {
  /** The full command, such as `heddle network create`. */
  readonly name: string;
  readonly usage: string;
  readonly description: string;
  readonly aliases: readonly string[];
  readonly arguments: readonly DescribedArgument[];
  readonly options: readonly DescribedOption[];
  /** The notes and examples at the end of `--help`. */
  readonly epilog: string;
  readonly subcommands: readonly DescribedCommand[];
}

export function describeCommand(command: Command, parent = ""): DescribedCommand {
  const help = command.createHelp();
  const name = `${parent} ${command.name()}`.trim();
  return {
    name,
    usage: `${name} ${command.usage()}`,
    description: help.commandDescription(command),
    aliases: command.aliases(),
    arguments: command.registeredArguments.map(describeArgument),
    options: help.visibleOptions(command).map(describeOption),
    epilog: epilogOf(command),
    subcommands: help
      .visibleCommands(command)
      .filter((each) => each.name() !== "help")
      .map((each) => describeCommand(each, name)),
  };
}

/** Returns the command and all its descendants. */
export function withSubcommands(command: DescribedCommand): readonly DescribedCommand[] {
  return [command, ...command.subcommands.flatMap(withSubcommands)];
}

function epilogOf(command: Command): string {
  const output = command.configureOutput();
  let text = "";
  command.configureOutput({ writeOut: (part) => (text += part) }).outputHelp();
  command.configureOutput(output);
  return text.slice(command.helpInformation().length).trim();
}

function describeArgument(argument: Argument): DescribedArgument {
  const { description, defaultValue } = argument;
  return { name: argument.name(), description, ...(defaultValue !== undefined && { defaultValue }) };
}

function describeOption(option: Option): DescribedOption {
  const { defaultValue } = option;
  const hasDefault = typeof defaultValue === "string" || typeof defaultValue === "number";
  return {
    flag: option.long ?? option.short ?? option.flags,
    usage: option.flags,
    description: option.description,
    takesValue: option.required || option.optional,
    repeatable: option.variadic,
    required: option.mandatory,
    choices: option.argChoices ?? [],
    ...(hasDefault && { defaultValue: String(defaultValue) }),
    ...(option.envVar !== undefined && { variable: option.envVar }),
  };
}
