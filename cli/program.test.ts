import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { describeCommand } from "../packaging/described-command.ts";
import { createProgram, createProgramFor } from "./program.ts";

const main = join(import.meta.dirname, "main.ts");

test("heddle --help prints its usage and exits with status 0", () => {
  const { status, stdout, stderr } = spawnSync(process.execPath, [main, "--help"], { encoding: "utf8" });
  expect(stdout).toMatch(/^Usage: heddle /);
  expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
});

test("a wrong command line prints one line with a hint, and exits with status 2", () => {
  expect(spawnSync(process.execPath, [main, "tenant", "create", "blue"], { encoding: "utf8" })).toMatchObject(
    {
      status: 2,
      stdout: "",
      stderr:
        "heddle: cannot run `heddle tenant`: unknown command 'create'; did you mean `heddle tenant add`? [CLI_USAGE]\n",
    },
  );
});

test("heddle --help exits silently when the reader of its output has closed the pipe", async () => {
  const program = spawn(process.execPath, [main, "--help"], { stdio: ["ignore", "pipe", "pipe"] });
  program.stdout.destroy();
  const [stderr, [status]] = await Promise.all([text(program.stderr), once(program, "exit")]);
  expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
});

test.each(createProgram().commands.map((command) => [command.name(), command] as const))(
  "createProgramFor() defines all of `heddle %s`, and few other commands",
  (name, command) => {
    const { commands } = createProgramFor(name);
    const own = commands.find((each) => each.name() === name) ?? expect.unreachable();
    expect(describeCommand(own)).toEqual(describeCommand(command));
    expect(
      commands.length,
      "name the definition after the command, or add it to sharedDefinitions",
    ).toBeLessThan(8);
  },
);

test.each(["", "--help", "help", "stauts", "KV", "processes"])(
  "createProgramFor() defines all commands for %j",
  (first) => {
    expect(createProgramFor(first).commands).toHaveLength(createProgram().commands.length);
  },
);
