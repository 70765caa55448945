/** Checks the help texts of all commands against their definitions. */
import type { Command } from "commander";
import { expect, test } from "vitest";
import { describeCommand, withSubcommands } from "../../packaging/described-command.ts";
import { dailyCommands, firstSteps } from "../first-help.ts";
import { createProgram } from "../program.ts";

const commands = withSubcommands(describeCommand(createProgram()));

/** Returns the arguments of each call of `heddle` in the examples. */
function examplesIn(epilog: string): string[][] {
  return [...epilog.matchAll(/(?<=^ {2}.*)\bheddle (?!-o )([a-z][^|&>#;\n]*)/gm)].map(([, line = ""]) =>
    (line.match(/'[^']*'|"[^"]*"|\S+/g) ?? []).map((word) => word.replace(/^(['"])(.*)\1$/, "$2")),
  );
}

function withoutActions(command: Command): Command {
  // `server` has subcommands and also runs by itself.
  if (command.commands.length === 0 || command.options.some(({ long }) => long === "--data-dir"))
    command.action(() => undefined);
  command.commands.forEach(withoutActions);
  return command;
}

test.each(commands)("$name has an example, and its examples are valid", async ({ name, epilog }) => {
  const examples = examplesIn(epilog);
  expect(examples.filter((words) => `heddle ${words.join(" ")}`.startsWith(name))).not.toEqual([]);
  for (const words of examples) await withoutActions(createProgram()).parseAsync(words, { from: "user" });
});

test("every argument and option has a description", () => {
  const bare = commands.filter((each) =>
    [...each.arguments, ...each.options].some(({ description }) => !description),
  );
  expect(bare.map(({ name }) => name)).toEqual([]);
});

test("a command's own options precede those of the connection", () => {
  const service = createProgram().commands.find((each) => each.name() === "service");
  expect(service?.commands[0]?.helpInformation()).toMatch(
    /\nOptions:\n +--datacenter .*\nConnection options:\n +--run-dir /s,
  );
});

test("the first screen of the help has the first steps, and their commands are valid", async () => {
  const screen = createProgram().helpInformation().split("\n").slice(0, 25);
  expect(screen.join("\n")).toContain(firstSteps);
  expect(screen.filter((line) => line.length > 80)).toEqual([]);
  const examples = examplesIn(firstSteps.replace(/^ +docker .*/gm, ""));
  expect(examples).toContainEqual(["init"]);
  for (const words of examples) await withoutActions(createProgram()).parseAsync(words, { from: "user" });
});

test("the first help describes twenty commands in at most 80 lines of a terminal, and begins with init", () => {
  const program = createProgram();
  const help = program.helpInformation();
  const lines = `${help}\n${describeCommand(program).epilog}`.split("\n");
  expect(lines.reduce((sum, line) => sum + (Math.ceil(line.length / 80) || 1), 0)).toBeLessThanOrEqual(80);
  expect(Object.values(dailyCommands).flatMap((group) => Object.keys(group))).toHaveLength(20);
  expect(help).toMatch(/\nSet up and run:\n +init /);
});

test("the first help names every command once, except for the internal one", () => {
  const program = createProgram();
  const [daily = "", others = ""] =
    program.helpInformation().split(firstSteps)[1]?.split("Other commands:") ?? [];
  const named = [
    ...(daily.match(/(?<=^ {2})\S+/gm) ?? []),
    ...(others.split("\n\n")[0]?.match(/[\w-]+/g) ?? []),
  ];
  expect([...named, "kubernetes"].toSorted()).toEqual(program.commands.map((each) => each.name()).toSorted());
});

test.each([
  ["ls", "list"],
  ["show", "read"],
  ["rm", "delete"],
])("every command %s is also called %s", (verb, alias) => {
  const found = commands.filter(({ name }) => name.endsWith(` ${verb}`));
  expect(new Set(found.map(({ aliases }) => aliases.join()))).toEqual(new Set([alias]));
});
