import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { suiteDirectory } from "../test/fixtures/directory.ts";
import { writeBeside } from "./partial-file.ts";

const root = suiteDirectory();

test("a file gets its name when it is complete, and a failure leaves nothing", async () => {
  const file = join(root, "file");
  expect(await writeBeside(file, async (partial) => writeFileSync(partial, "whole"))).toBeUndefined();
  expect(readFileSync(file, "utf8")).toBe("whole");
  const failing = writeBeside(file, async (partial) => {
    writeFileSync(partial, "half");
    throw new TypeError("it broke");
  });
  await expect(failing).rejects.toThrow("it broke");
  expect([readdirSync(root), readFileSync(file, "utf8")]).toEqual([["file"], "whole"]);
});

test("a place that cannot be written is refused in words", async () => {
  const write = async (partial: string) => writeFileSync(partial, "");
  await expect(writeBeside(root, write)).rejects.toThrow(/^write .*: is a directory; name a file/);
  await expect(writeBeside(join(root, "no/file"), write)).rejects.toThrow(
    /: no such file or directory; name/,
  );
});

test.each(["SIGINT", "SIGHUP"] as const)(
  "%s removes what was begun, and ends the process",
  async (signal) => {
    const code = `
    import { writeFileSync } from "node:fs";
    import { writeBeside } from ${JSON.stringify(join(import.meta.dirname, "partial-file.ts"))};
    setInterval(() => undefined, 1000);
    await writeBeside(${JSON.stringify(join(root, signal))}, (partial) => {
      writeFileSync(partial, "half");
      process.stdout.write("begun");
      return new Promise(() => undefined);
    });`;
    const child = spawn(process.execPath, ["--input-type=module", "--eval", code], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    await once(child.stdout, "data");
    expect(readdirSync(root).filter((name) => name.startsWith(signal))).toHaveLength(1);
    child.kill(signal);
    expect(await once(child, "exit")).toEqual([null, signal]);
    expect(readdirSync(root).filter((name) => name.startsWith(signal))).toEqual([]);
  },
);
