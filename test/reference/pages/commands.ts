/** docs/reference/commands.md: the help texts of all commands, from the same description as the manual page. */
import { Command } from "commander";
import { roles } from "../../../cli/config/roles.ts";
import { remote, stored } from "../../../cli/definitions/options.ts";
import { createProgram, terms } from "../../../cli/program.ts";
import {
  type DescribedCommand,
  type DescribedOption,
  describeCommand,
  withSubcommands,
} from "../../../packaging/described-command.ts";
import { code, document, prose, table } from "../markdown.ts";
import { meaningAndDefault } from "../option-cells.ts";

/** Options that many commands share. The page lists them once. */
const groups = [
  { title: "Connection options", options: ownOptions(describeCommand(remote(new Command()))) },
  { title: "Store options", options: ownOptions(describeCommand(stored(new Command()))) },
];

/** An option that so many commands have is described once. */
const commonUsesMin = 6;

/** A command that shares so many options with an earlier one of its group refers to that command. */
const sharedOptionsMin = 3;

export function page(): string {
  const program = describeCommand(createProgram());
  const commands = program.subcommands.flatMap(withSubcommands);
  const common = commonOptions(commands);
  return document("Commands", "`cli/definitions/`", [
    "`heddle COMMAND --help` prints the same texts. An option whose value ends in `...` takes several values. The first line of a command says whether it has the [connection options](#connection-options) or the [store options](#store-options).",
    table(
      ["command", "purpose"],
      program.subcommands.map(({ name, description }) => [link(code(name), name), prose(description)]),
    ),
    "## Terms",
    table(["term", "meaning"], Object.entries(terms)),
    "## Confirmations",
    "Before a command deletes or replaces something that its arguments do not name, it lists that and asks. `--dry-run` only prints the list, and `--yes` skips the question. If standard input is no terminal and `--yes` is missing, the command changes nothing and exits with 2. The HTTP API never asks.",
    `These commands can ask: ${commands.flatMap(({ name, options }) => (options.some(({ flag }) => flag === "--yes") ? link(code(name), name) : [])).join(", ")}.`,
    "## Environment and exit status",
    program.epilog.split("\n").at(-1) ?? "",
    "[The guide to configuration](../guides/configuration.md#environment-variables) lists the variables that commands read, such as `HEDDLE_TOKEN`.",
    ...groups.flatMap(({ title, options }) => [`## ${title}`, optionList(options)]),
    "## Common options",
    "A command has these options if its first line names them.",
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
  const { name, usage, description, aliases, subcommands } = command;
  const options = ungroupedOptions(command);
  const own = options.filter((each) => isProcess(command) || !includes(common, each));
  const keys = isProcess(command) ? own.filter(({ flag }) => flag !== "--config") : [];
  const sharedWith = (other: DescribedCommand) => own.filter((each) => includes(other.options, each));
  const sibling = earlierSiblings(command, commands).find(
    (other) => sharedWith(other).length >= sharedOptionsMin,
  );
  const shared = sibling ? sharedWith(sibling) : [];
  const choices = [
    ...(own.length > 0 ? ["options"] : []),
    ...groupsOf(command).map(({ title }) => title.toLowerCase()),
    ...options.filter((each) => !own.includes(each)).map((each) => each.usage),
  ];
  const line = usage.replace(" [options]", choices.map((each) => ` [${each}]`).join(""));
  return [
    `${name.split(" ").length > 2 ? "###" : "##"} ${name}`,
    subcommands.length === 0 || isProcess(command) ? code(line) : "",
    [
      `${prose(description.charAt(0).toUpperCase() + description.slice(1))}.`,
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
      ? `The other options are also [keys of the configuration file](configuration.md), and are described there: ${keys.map(({ flag }) => code(flag)).join(", ")}.`
      : "",
    ...command.epilog.split("\n\n").map((text) => epilogParagraph(text, command)),
  ];
}

/** Commands at the top level have no group, and so no siblings. */
function earlierSiblings(
  command: DescribedCommand,
  commands: readonly DescribedCommand[],
): readonly DescribedCommand[] {
  const siblings = commands.find(({ subcommands }) => subcommands.includes(command))?.subcommands ?? [];
  return siblings.slice(0, siblings.indexOf(command));
}

/** Leaves out examples that only put plain names into the usage line, or that a subcommand has too. */
function epilogParagraph(text: string, { name, subcommands }: DescribedCommand): string {
  const [title = "", ...lines] = linesOf(text);
  if (!/^Examples?:$/.test(title)) return prose(text);
  const below = subcommands.flatMap(withSubcommands).flatMap(({ epilog }) => linesOf(epilog));
  const examples = lines.filter((line) => !below.includes(line));
  const isPlain = (line: string) => line.startsWith(name) && /^( \w[\w-]*)*$/.test(line.slice(name.length));
  return examples.every(isPlain) ? "" : ["```sh", ...examples, "```"].join("\n");
}

function linesOf(text: string): string[] {
  return text.split("\n").map((line) => line.trim());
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
