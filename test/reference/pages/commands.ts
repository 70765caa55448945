/** docs/reference/commands.md: the help texts of all commands, from the same description as the manual page. */
import { Command } from "commander";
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

/** Read by cli/connection.ts, cli/heddle and base/files. A rule checks that the page names those of cli/connection.ts. */
const variables = {
  HEDDLE_TOKEN: "secret of the ACL token",
  CONSUL_HTTP_TOKEN: "the same, if `HEDDLE_TOKEN` is not set",
  CONSUL_HTTP_TOKEN_FILE: "file with the secret, if neither is set",
  CONSUL_HTTP_ADDR:
    "address of the API if `--http` is not given; commands that need a server's socket ignore it",
  CONSUL_HTTP_SSL: "`true`: use HTTPS if `CONSUL_HTTP_ADDR` has no scheme",
  CONSUL_HTTP_SSL_VERIFY: "`false`: do not verify the server's certificate",
  SSL_CERT_FILE: "CA certificates (PEM) to trust instead of the host's",
  HEDDLE_YOUNG_MIB:
    "semi-space size of the JavaScript heap in MiB (default: 8 for `heddle server`, 4 for other long-running commands, otherwise Node's)",
};

export function page(): string {
  const program = describeCommand(createProgram());
  return document("Commands", "`cli/definitions/`", [
    "`heddle COMMAND --help` prints the same texts. An option whose value ends in `...` takes several values.",
    table(
      ["command", "purpose"],
      program.subcommands.map(({ name, description }) => [link(code(name), name), prose(description)]),
    ),
    "## Terms",
    table(["term", "meaning"], Object.entries(terms)),
    "## Environment and exit status",
    program.epilog.split("\n").at(-1) ?? "",
    "If an environment variable can set an option, the option's row names that variable. The following variables have no option:",
    table(
      ["variable", "meaning"],
      Object.entries(variables).map(([name, meaning]) => [code(name), meaning]),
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
        ...meaningAndDefault({ description: each.description, defaultValue: each.defaultValue }),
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
    options.map((option) => [code(option.usage), ...meaningAndDefault(option)]),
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
