/** docs/reference/commands.md: the help texts of all commands, from the same description as the manual page. */
import { Command } from "commander";
import { remote, stored } from "../../../cli/definitions/options.ts";
import { createProgram } from "../../../cli/program.ts";
import {
  type DescribedCommand,
  type DescribedOption,
  describeCommand,
  withSubcommands,
} from "../../../packaging/described-command.ts";
import { code, document, prose, table } from "../markdown.ts";

/** Options that many commands share. The page lists them once. */
const groups = [
  { title: "Connection options", options: ownOptions(describeCommand(remote(new Command()))) },
  { title: "Store options", options: ownOptions(describeCommand(stored(new Command()))) },
];

export function page(): string {
  const program = describeCommand(createProgram());
  return document("Commands", "`cli/definitions/`", [
    "`heddle COMMAND --help` prints the same texts. An option whose value ends in `...` takes several values.",
    table(
      ["command", "purpose"],
      program.subcommands.map(({ name, description }) => [link(code(name), name), prose(description)]),
    ),
    ...groups.flatMap(({ title, options }) => [`## ${title}`, optionTable(options)]),
    ...program.subcommands.flatMap(withSubcommands).flatMap(section),
  ]);
}

function section(command: DescribedCommand): string[] {
  const { name, usage, description, aliases, epilog } = command;
  const options = ownOptions(command);
  const shared = groups.filter((group) => group.options.every((each) => includes(options, each)));
  const links = shared.map(({ title }) => link(title.toLowerCase(), title));
  const summary = [
    `${prose(description.charAt(0).toUpperCase() + description.slice(1))}.`,
    ...aliases.map((alias) => `Alias: ${code(alias)}.`),
    ...(links.length > 0 ? [`Takes the ${links.join(" and the ")}.`] : []),
  ];
  return [
    `${name.split(" ").length > 2 ? "###" : "##"} ${name}`,
    command.subcommands.length === 0 ? code(usage) : "",
    summary.join(" "),
    table(
      ["argument", "meaning", "default"],
      command.arguments.map((each) => [
        code(each.name()),
        prose(each.description),
        each.defaultValue === undefined ? "" : code(each.defaultValue),
      ]),
    ),
    optionTable(options.filter((each) => !shared.some((group) => includes(group.options, each)))),
    ...epilog.split("\n\n").map(epilogParagraph),
  ];
}

function epilogParagraph(text: string): string {
  const [title = "", ...lines] = text.split("\n");
  return /^Examples?:$/.test(title)
    ? ["```sh", ...lines.map((line) => line.trim()), "```"].join("\n")
    : prose(text);
}

function optionTable(options: readonly DescribedOption[]): string {
  return table(
    ["option", "meaning", "default"],
    options.map(({ usage, description, choices, required, variable, defaultValue }) => [
      code(usage),
      [
        prose(description),
        ...(choices.length > 0 ? [`one of ${choices.map(code).join(", ")}`] : []),
        ...(required ? ["required"] : []),
        ...(variable === undefined ? [] : [`variable ${code(variable)}`]),
      ].join("; "),
      defaultValue === undefined ? "" : code(defaultValue),
    ]),
  );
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
