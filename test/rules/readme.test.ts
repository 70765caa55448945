/** Checks README.md: its commands run word for word and leave the machine as it was. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { checkSandboxPrivileges } from "../world.ts";
import { endCommand, readmeBlocks, readmeText, startBlock, testBlock, tryBlock } from "./readme-blocks.ts";
import type { Walk } from "./readme-walk.ts";
import { projectRoot } from "./source-files.ts";

/** Expected output of each command of the second block. Add an entry for a new command. */
const expected: readonly (readonly [command: string, prints: RegExp])[] = [
  ["/v1/kv/greeting", /^true$/],
  ["kv get greeting", /^hello$/],
  ["/v1/agent/service/register", /^$/],
  ["dig ", /^127\.0\.0\.1\n$/],
  ["heddle status", /^heddle up \d.*\nregistry +ok +1 node, 2 services, 1 check, 1 key\n/s],
];

describe("README.md", () => {
  test("has three blocks of commands: start, test, try", () => {
    expect(readmeBlocks).toHaveLength(3);
    expect(startBlock).toEqual(["npm ci && npm start"]);
    expect(tryBlock.length).toBeGreaterThan(0);
    expect(testBlock).toEqual(["npm ci && npm test"]);
    expect(readmeText).toContain(`\`${endCommand}\``);
  });

  test("names the test command that .ci/run calls first", () => {
    const script = readFileSync(join(projectRoot, ".ci", "run"), "utf8");
    // `set -e` ignores a failure on the left of `&&`, so the script has a line for each command.
    expect(script.match(/\bnpm .*/g)).toEqual([
      ...testBlock.flatMap((line) => line.split(" && ")),
      "npm run check",
      "npm run test:landing",
    ]);
  });

  test("names only existing npm scripts", () => {
    const { scripts } = JSON.parse(readFileSync(join(projectRoot, "package.json"), "utf8"));
    const pages = readmeText + readFileSync(join(projectRoot, "CONTRIBUTING.md"), "utf8");
    const named = [...pages.matchAll(/npm run ([a-z]+(?::[a-z]+)?)/g)].map((match) => match[1] ?? "");
    expect(named.filter((name) => !Object.hasOwn(scripts, name))).toEqual([]);
  });
});

describe("a user who follows README.md", () => {
  let walk: Walk;
  beforeAll(() => {
    checkSandboxPrivileges();
    const { status, stdout, stderr } = spawnSync(
      process.execPath,
      ["test/world.ts", process.execPath, "test/rules/readme-walk.ts"],
      { cwd: projectRoot, encoding: "utf8", timeout: 110_000 },
    );
    if (status !== 0) throw new Error(`follow README.md: status ${status}\n${stderr}`);
    walk = JSON.parse(stdout);
  }, 120_000);

  test("reads the addresses of HTTP and DNS", () => {
    expect(walk.ready).toMatch(/^HTTP +http:\/\/127\.0\.0\.1:8500$/m);
    expect(walk.ready).toMatch(/^DNS +127\.0\.0\.1:8600$/m);
  });

  test.each(tryBlock)("sees `%s` succeed", (command) => {
    const prints = expected.find(([part]) => command.includes(part))?.[1];
    expect(prints, "add its output to `expected`").toBeDefined();
    const tried = walk.tried.find((each) => each.command === command);
    expect(tried, tried?.stderr).toMatchObject({ status: 0, stdout: expect.stringMatching(prints ?? /^/) });
  });

  test("finds the machine as it was, after the last command", () => {
    expect(walk.end, walk.end.stderr).toMatchObject({ status: 0 });
    expect(walk.started, walk.started.stderr).toMatchObject({ status: 0 });
    for (const mark of ["table inet heddle", "169.254.1.1", "ip_forward = 72"])
      expect(walk.kernelWhile).toContain(mark);
    expect(walk.kernelAfter).toBe(walk.kernelBefore);
  });
});
