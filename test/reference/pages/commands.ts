/** docs/reference/commands.md: the help texts of all commands, from the same description as the manual page. */
import { Command } from "commander";
import { roles } from "../../../cli/config/roles.ts";
import { remote, stored } from "../../../cli/definitions/options.ts";
import { terms } from "../../../cli/first-help.ts";
import { createProgram } from "../../../cli/program.ts";
import {
  type DescribedCommand,
  type DescribedOption,
  describeCommand,
  withSubcommands,
} from "../../../packaging/described-command.ts";
import { code, document, prose, table } from "../markdown.ts";
import { meaningAndDefault } from "../option-cells.ts";

/** Nearly all commands have the connection options, so the page lists the commands without them. */
const connection = {
  title: "Connection options",
  options: ownOptions(describeCommand(remote(new Command()))),
};
const store = { title: "Store options", options: ownOptions(describeCommand(stored(new Command()))) };
const groups = [connection, store];

/** An option that so many commands have is described once. */
const commonUsesMin = 6;

/** A command that shares so many options with an earlier one refers to that command. */
const sharedOptionsMin = 2;

export function page(): string {
  const program = describeCommand(createProgram());
  // Only Heddle's own pods run the subcommands of `heddle kubernetes`.
  const commands = program.subcommands.flatMap((each) =>
    each.name === "heddle kubernetes" ? each : withSubcommands(each),
  );
  const linksTo = (isListed: (command: DescribedCommand) => boolean) =>
    commands
      .filter(isListed)
      .map(({ name }) => link(code(name), name))
      .join(", ");
  const common = commonOptions(commands);
  return document("Commands", "`cli/definitions/`", [
    "`heddle COMMAND --help` prints the same texts, with more examples. An option whose value ends in `...` takes several values. Besides its own options, a command has the [connection options](#connection-options), and the [store options](#store-options) and [common options](#common-options) that its first line names.",
    table(
      ["command", "purpose"],
      program.subcommands.map(({ name, description }) => [link(code(name), name), prose(description)]),
    ),
    "## Terms",
    table(["term", "meaning"], Object.entries(terms)),
    "## Confirmations",
    "Before a command deletes or replaces something that its arguments do not name, it lists that and asks. `--dry-run` only prints the list, and `--yes` skips the question. If standard input is no terminal and `--yes` is missing, the command changes nothing and exits with 2. The HTTP API never asks.",
    `These commands can ask: ${linksTo(({ options }) => options.some(({ flag }) => flag === "--yes"))}.`,
    "## Environment and exit status",
    program.epilog.split("\n").at(-1) ?? "",
    "[environment.md](../guides/configuration.md#environment-variables) lists the variables that commands read, such as `HEDDLE_TOKEN`.",
    `## ${connection.title}`,
    optionList(connection.options),
    `These commands do not have them: ${commands
      .filter((each) => isRunnable(each) && !groupsOf(each).includes(connection))
      .map(({ name }) => code(name.replace("heddle ", "")))
      .join(", ")}.`,
    `## ${store.title}`,
    optionList(store.options),
    "## Common options",
    optionList(common),
    ...commands.flatMap((command) => section(command, common, commands)),
  ]);
}

/** A flag can have several meanings, of which only the most frequent one is common. */
function commonOptions(commands: readonly DescribedCommand[]): readonly DescribedOption[] {
  const uses = commands.filter((each) => !isProcess(each)).flatMap(ungroupedOptions);
  const frequent = [...Map.groupBy(uses, (option) => JSON.stringify(option)).values()]
    .filter((same) => same.length >= commonUsesMin)
    .toSorted((a, b) => b.length - a.length)
    .flatMap((same) => same.slice(0, 1));
  return frequent.filter((option) => frequent.find(({ flag }) => flag === option.flag) === option);
}

function section(
  command: DescribedCommand,
  common: readonly DescribedOption[],
  commands: readonly DescribedCommand[],
): string[] {
  const { name, usage, description, aliases } = command;
  const options = ungroupedOptions(command);
  const own = options.filter((each) => isProcess(command) || !includes(common, each));
  const keys = isProcess(command) ? own.filter(({ flag }) => flag !== "--config") : [];
  const sharedWith = (other: DescribedCommand) => own.filter((each) => includes(other.options, each));
  const [sibling] = commands
    .slice(0, commands.indexOf(command))
    .filter(
      (other) => !isProcess(command) && !isProcess(other) && sharedWith(other).length >= sharedOptionsMin,
    )
    .toSorted((a, b) => sharedWith(b).length - sharedWith(a).length);
  const shared = sibling ? sharedWith(sibling) : [];
  const choices = [
    ...(groupsOf(command).includes(store) ? [store.title.toLowerCase()] : []),
    ...options.filter((each) => !own.includes(each)).map((each) => each.usage),
  ];
  // The index has the description of a group.
  const isGroup =
    name.split(" ").length === 2 &&
    command.subcommands.some((each) => commands.includes(each)) &&
    !isProcess(command);
  const line = usage.replace(" [options]", choices.map((each) => ` [${each}]`).join(""));
  return [
    `${name.split(" ").length > 2 ? "###" : "##"} ${name}`,
    isRunnable(command) && line !== name ? code(line) : "",
    [
      ...(isGroup ? [] : [`${prose(description.charAt(0).toUpperCase() + description.slice(1))}.`]),
      ...aliases.map((alias) => `Alias: ${code(alias)}.`),
    ].join(" "),
    [
      ...command.arguments.map((each) => item(each.name, each)),
      ...(sibling
        ? [
            `- ${shared.map(({ flag }) => code(flag)).join(", ")}: as for ${link(code(sibling.name), sibling.name)}`,
          ]
        : []),
      ...own.filter((each) => ![...keys, ...shared].includes(each)).map((each) => item(each.usage, each)),
    ].join("\n"),
    keys.length > 0
      ? `The other options are the [keys of the configuration file](configuration.md) whose roles are ${code(name.replace("heddle ", ""))} or ${code("all")}.`
      : "",
    ...command.epilog.split("\n\n").map((text) => epilogParagraph(text, command)),
  ];
}

/** Keeps the first example that does more than put plain names into the usage line, and that no subcommand has too. */
function epilogParagraph(text: string, { name, subcommands }: DescribedCommand): string {
  const [title = "", ...lines] = linesOf(text);
  if (!/^Examples?:$/.test(title)) return prose(text);
  const below = subcommands.flatMap(withSubcommands).flatMap(({ epilog }) => linesOf(epilog));
  const examples = lines.filter((line) => !below.includes(line));
  const isPlain = (line: string) => line.startsWith(name) && /^( \w[\w-]*)*$/.test(line.slice(name.length));
  const example = examples.find((line) => !isPlain(line));
  return example ? ["```sh", example, "```"].join("\n") : "";
}

function linesOf(text: string): string[] {
  return text.split("\n").map((line) => line.trim());
}

function isRunnable(command: DescribedCommand): boolean {
  return command.subcommands.length === 0 || isProcess(command);
}

function isProcess({ name }: DescribedCommand): boolean {
  return roles.some((role) => name === `heddle ${role}`);
}

function groupsOf(command: DescribedCommand): typeof groups {
  return groups.filter(({ options }) => options.every((each) => includes(command.options, each)));
}

function ungroupedOptions(command: DescribedCommand): readonly DescribedOption[] {
  const grouped = groupsOf(command).flatMap(({ options }) => options);
  return ownOptions(command).filter((each) => !includes(grouped, each));
}

function optionList(options: readonly DescribedOption[]): string {
  return options.map((option) => item(option.usage, option)).join("\n");
}

function item(name: string, described: Parameters<typeof meaningAndDefault>[0]): string {
  const [meaning, byDefault] = meaningAndDefault(described);
  return `- ${code(name)}: ${meaning}${byDefault && ` (default: ${byDefault})`}`;
}

function ownOptions({ options }: DescribedCommand): readonly DescribedOption[] {
  return options.filter(({ flag }) => flag !== "--help");
}

function includes(options: readonly DescribedOption[], { usage, description }: DescribedOption): boolean {
  return options.some((each) => each.usage === usage && each.description === description);
}

function link(text: string, heading: string): string {
  return `[${text}](#${heading.toLowerCase().replaceAll(" ", "-")})`;
}
