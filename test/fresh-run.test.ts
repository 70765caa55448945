/** A test file sees nothing that an earlier run, or another file of this run, has built. */
import { readdirSync, statfsSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { basename, join } from "node:path";
import { expect, test } from "vitest";
import { cacheFolder } from "./lab/cache.ts";
import { run } from "./lab/command.ts";
import { builtRelease, previous, programOf } from "./lab/releases.ts";
import { projectRoot } from "./rules/source-files.ts";
import { requireSandbox } from "./world.ts";

requireSandbox();

const tmpfsType = 0x0102_1994;

test("the cache has only the entry that this file names, and that entry cannot be changed", () => {
  const { path } = builtRelease(previous);
  expect(readdirSync(cacheFolder)).toEqual([basename(path)]);
  expect(run([programOf(previous), "version"])).toContain(previous.version);
  expect(() => writeFileSync(join(path, "trace"), "")).toThrow("EROFS");
});

test.each(["dist", "node_modules/.cache"])("%s is in memory, and ends with the run", (folder) => {
  expect(statfsSync(join(projectRoot, folder)).type).toBe(tmpfsType);
});

test("/run and the home folder have nothing of this machine", () => {
  expect(readdirSync("/run")).not.toContain("docker");
  expect([statfsSync("/run").type, statfsSync(homedir()).type]).toEqual([tmpfsType, tmpfsType]);
  expect(readdirSync(homedir())).toEqual([]);
});
