import { type Command, CommanderError } from "commander";
import { expect, test } from "vitest";
import { describeCommand, withSubcommands } from "../packaging/described-command.ts";
import { chosenCommand } from "./chosen-command.ts";
import { createProgram, createProgramFor } from "./program.ts";
import { usageError } from "./usage-error.ts";
import { foreignCommands, foreignOptions } from "./usage-hints.ts";

const commands = withSubcommands(describeCommand(createProgram()));

function refusalOf(line: string) {
  const words = line.split(" ");
  const program: Command = createProgramFor(words[0] ?? "");
  program.hook("preAction", () => expect.unreachable(`heddle ${line} is accepted`));
  try {
    program.parse(words, { from: "user" });
  } catch (error) {
    if (error instanceof CommanderError) return usageError(error, chosenCommand(program));
    throw error;
  }
  return expect.unreachable(`heddle ${line} is accepted`);
}

test("a sibling's verb is refused, with the right one as a hint", () => {
  expect(refusalOf("tenant create blue")).toMatchObject({
    code: "CLI_USAGE",
    message: "unknown command 'create'; did you mean `heddle tenant add`?",
  });
});

test.each([
  ["network inspect shop", "heddle network show"],
  ["node rm h1", "heddle node forget"],
  ["server rm s3", "heddle server forget"],
  ["server rm s3 --force", "heddle server forget"],
  ["service rm web", "heddle service deregister"],
  ["service ps web", "heddle service show"],
  ["kv set a b", "heddle kv put"],
  ["policy create a.yaml", "heddle policy apply"],
  ["bgp add tor", "heddle bgp peer add"],
  ["register web.json", "heddle service register"],
  ["policies ls", "heddle policy"],
  ["stauts", "heddle status"],
  ["members", "heddle node ls"],
  ["catalog services", "heddle service ls"],
  ["swarm join-token worker", "heddle token create"],
  ["agent -dev", "heddle up"],
  ["network create shop --subnet 10.1.0.0/16", "--pool"],
  ["network create --internal shop", "--policy internal"],
  ["network update shop --label-add a=b", "--label"],
  ["network update shop --label-rm a", "--remove-label"],
  ["init --advertise-addr 192.0.2.1", "--advertise"],
  ["kv get -recurse a", "--recurse"],
  ["kv delete a --force", "--yes"],
  ["kv get a -http-addr=192.0.2.1:8500", "--http"],
  ["node ls --format json", "--json"],
  ["token create --expires 1h", "--ttl"],
  ["status --fabirc", "--fabric"],
])("`heddle %s` gets the hint `%s`", (line, meant) => {
  expect(refusalOf(line).fix).toBe(`did you mean \`${meant}\`?`);
});

test.each([
  ["leave", "did you mean `heddle server leave` or `heddle node leave`?"],
  ["ipam ls", "use show or who"],
  ["rm web", "see `heddle --help`"],
  ["network update shop --mtu 1400", "it is an option of `heddle network create`"],
  ["network create --name shop", "give the name as an argument, without --name"],
  ["apply -f shop.yaml", "give the file as an argument, without -f"],
  ["network create shop --no-encrypt", "see `heddle network create --help`"],
  ["status --constructor", "see `heddle status --help`"],
])("`heddle %s` gets the advice %j", (line, advice) => {
  expect(refusalOf(line).fix).toBe(advice);
});

test.each([
  ["kv get a -token=secret", "unknown option '-token'; set HEDDLE_TOKEN to the token"],
  ["network show", "missing required argument 'name'; see `heddle network show --help`"],
])("`heddle %s` fails with %j", (line, message) => {
  expect(refusalOf(line).message).toBe(message);
});

test.each([
  ["create", "add"],
  ["add", "create"],
  ["show", "inspect"],
  ["rm", "remove"],
])("every command %s is the hint for %s", (verb, typed) => {
  const found = commands.filter(({ name }) => name.endsWith(` ${verb}`));
  expect(found).not.toEqual([]);
  for (const { name } of found)
    expect(refusalOf(name.replace("heddle ", "").replace(/\S+$/, typed)).fix).toBe(
      `did you mean \`${name}\`?`,
    );
});

test("every hint of the tables names a command or an option that exists", () => {
  const known = commands.flatMap(({ name, options }) => [name, ...options.map(({ flag }) => flag)]);
  const hinted = [
    ...Object.values(foreignCommands).filter((line) => line.startsWith("heddle ")),
    ...Object.values(foreignOptions).flatMap((each) => each.map((usage) => usage.replace(/ .*/, ""))),
  ];
  expect(hinted.filter((each) => !known.includes(each))).toEqual([]);
  for (const [line, meant] of Object.entries(foreignCommands)) expect(refusalOf(line).fix).toContain(meant);
});
