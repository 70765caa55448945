/** No option of a command is accepted without an effect, except those that this file lists with a reason. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { expect, test } from "vitest";
import { isRole } from "./config/roles.ts";
import { createProgram } from "./program.ts";

function parse(line: string) {
  const program = createProgram();
  for (const { command } of commandsOf(program))
    if (command.commands.length === 0) command.action(() => undefined);
  return program.parseAsync(line.split(" "), { from: "user" });
}

function commandsOf(parent: Command, path = ""): { name: string; command: Command }[] {
  return parent.commands.flatMap((command) => {
    const name = `${path}${command.name()}`;
    return [{ name, command }, ...commandsOf(command, `${name} `)];
  });
}

const options = commandsOf(createProgram()).flatMap(({ name, command }) =>
  command.options.map((option) => ({ command, option, title: `${name} ${option.long}` })),
);

test.each([
  ["down --keep-etcd-data", "--purge", "--purge"],
  ["render nginx --timeout 1s", "--once or --dry-run", "--dry-run"],
  ["watch --type nodes --service web", "--type service or checks", "--type checks"],
  ["snapshot save file --datacenter dc2", "--store", "--store sqlite:file"],
])("`heddle %s` is refused without %s", async (line, needed, added) => {
  await expect(parse(line)).rejects.toThrow(`needs ${needed};`);
  await parse(`${line} ${added}`);
});

test("every dependency in a help text has the form that is enforced, and names options of its command", () => {
  const dependent = options.filter(
    ({ command, option }) => /^with /.test(option.description) && !isRole(command),
  );
  expect(dependent.length).toBeGreaterThan(10);
  for (const { command, option, title } of dependent) {
    const flags = /^with (--[\w -]+):/.exec(option.description)?.[1]?.match(/--[\w-]+/g) ?? ["a dependency"];
    expect(
      command.options.map(({ long }) => long),
      title,
    ).toEqual(expect.arrayContaining(flags));
  }
});

test("the code reads every option", () => {
  const files = globSync("**/*.ts", { cwd: import.meta.dirname, exclude: ["**/*.test.ts"] });
  const code = files
    .map((file) => readFileSync(join(import.meta.dirname, file), "utf8"))
    .join("\n")
    // A declaration, a comment or a text reads nothing.
    .replace(/^ *(readonly \w+\??:|\/?\*|\/\/).*|"[^"\n]*"/gm, "");
  const words = new Set(code.match(/\w+/g));
  expect(
    options.filter(({ option }) => !words.has(option.attributeName())).map(({ title }) => title),
  ).toEqual([]);
});

test("only the listed options are hidden, or described as without effect", () => {
  const inert = options.filter(
    ({ option }) => option.hidden || /no effect|not appl|ignored|does nothing/.test(option.description),
  );
  expect(new Set(inert.map(({ option }) => option.long))).toEqual(
    new Set([
      // Scripts give a process and the commands that work on its files the same options. These commands have no log.
      "--log-level",
      "--datacenter",
    ]),
  );
});
