/** Rendered texts reach the disk after a successful check, all or none, with one reload. */

import {
  chmodSync,
  existsSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { testDirectory } from "../../test/fixtures/directory.ts";
import { renderLimits } from "../limits.ts";
import { publishFiles } from "./publish-files.ts";

let directory: string;
let log: string;
const at = (name: string) => join(directory, name);
const read = (name: string) => readFileSync(at(name), "utf8");

beforeEach(() => {
  directory = testDirectory();
  log = join(directory, "log");
  writeFileSync(log, "");
});

/** Nothing else may be left beside the files. */
function expectOnly(...names: readonly string[]): void {
  expect(readdirSync(directory).toSorted()).toEqual([...names, "log"].toSorted());
}

test("writes files, and reloads once and only after a change", async () => {
  const texts = { [at("a")]: "1", [at("b")]: "2" };
  const reload = `echo reload >> ${log}`;
  expect(await publishFiles(texts, { reload })).toEqual({ changed: [at("a"), at("b")], isReloaded: true });
  expect(await publishFiles(texts, { reload })).toEqual({ changed: [], isReloaded: false });
  expect([read("a"), read("b"), read("log")]).toEqual(["1", "2", "reload\n"]);
  expectOnly("a", "b");
});

test("checks the new file first, and keeps the old one if the check fails", async () => {
  writeFileSync(at("a"), "good");
  const commands = { check: "grep good {}", reload: `echo reload >> ${log}` };
  const failing = publishFiles({ [at("a")]: "bad" }, { ...commands, check: "echo line 7 >&2; grep good {}" });
  await expect(failing).rejects.toMatchObject({
    code: "RENDER_CHECK_FAILED",
    message: expect.stringMatching(/status 1: line 7$/),
  });
  expect([read("a"), read("log")]).toEqual(["good", ""]);
  await publishFiles({ [at("a")]: "still good" }, commands);
  expect([read("a"), read("log")]).toEqual(["still good", "reload\n"]);
  expectOnly("a");
});

test("repeats a failed reload, although the files are already new", async () => {
  const texts = { [at("a")]: "1" };
  await expect(publishFiles(texts, { reload: "exit 3" })).rejects.toMatchObject({
    code: "RENDER_RELOAD_FAILED",
    message: "reload by `exit 3`: status 3",
  });
  expect(read("a")).toBe("1");
  expect(await publishFiles(texts, { reload: "true" })).toEqual({ changed: [], isReloaded: true });
  expect(await publishFiles(texts, { reload: "true" })).toEqual({ changed: [], isReloaded: false });
  expectOnly("a");
});

test("replaces all files or none", async () => {
  writeFileSync(at("a"), "old");
  mkdirSync(at("z"));
  writeFileSync(at("z/keep"), "");
  // A directory cannot be replaced by a file, which is noticed when `a` is already new.
  rmSync(at("z/keep"));
  await expect(publishFiles({ [at("a")]: "new", [at("z")]: "new" }, {})).rejects.toMatchObject({
    code: "FILES_WRITE_FAILED",
  });
  expect(read("a")).toBe("old");
  expectOnly("a", "z");
});

test("keeps modes and symbolic links", async () => {
  writeFileSync(at("real"), "old");
  chmodSync(at("real"), 0o640);
  symlinkSync("real", at("link"));
  await publishFiles({ [at("link")]: "new" }, {});
  expect(lstatSync(at("link")).isSymbolicLink()).toBe(true);
  expect([read("real"), statSync(at("real")).mode & 0o777]).toEqual(["new", 0o640]);
});

test("gives all hard links of a file the new text", async () => {
  writeFileSync(at("a"), "a longer text");
  linkSync(at("a"), at("b"));
  await publishFiles({ [at("a")]: "new" }, {});
  expect([read("a"), read("b"), statSync(at("a")).nlink]).toEqual(["new", "new", 2]);
  expectOnly("a", "b");
});

test("leaves a program running that the reload started, whatever it prints later", async () => {
  const waits = `for i in $(seq 3000); do [ -e ${at("go")} ] && break; sleep 0.01; done`;
  const program = `${waits}; seq 200000 && seq 200000 >&2 && touch ${at("survived")}`;
  await publishFiles({ [at("a")]: "1" }, { reload: `(${program}) &` });
  writeFileSync(at("go"), "");
  await expect.poll(() => existsSync(at("survived"))).toBe(true);
});

test("lets commands open /dev/stderr", async () => {
  const failing = publishFiles({ [at("a")]: "1" }, { reload: "echo why >/dev/stderr; exit 1" });
  await expect(failing).rejects.toThrow(/status 1: why$/);
});

test("reports a reload that does not end and belongs to another user", async () => {
  const sleep = vi.spyOn(systemClock, "sleep").mockResolvedValue();
  const kill = vi.spyOn(process, "kill").mockImplementation(() => {
    throw Object.assign(new Error("kill EPERM"), { code: "EPERM" });
  });
  onTestFinished(() => {
    sleep.mockRestore();
    const groups = kill.mock.calls.map(([group]) => group);
    kill.mockRestore();
    for (const group of groups) process.kill(group, "SIGKILL");
  });
  const failure = publishFiles({ [at("a")]: "1" }, { reload: "sleep 600" }).catch((error: unknown) => error);
  expect(await failure).toMatchObject({
    code: "RENDER_RELOAD_FAILED",
    message: expect.stringContaining("timed out after 60 s, and this user may not end it"),
  });
  expect(sleep).toHaveBeenCalledWith(renderLimits.commandTimeoutMs, expect.anything());
});

test("says what to do about a missing directory", async () => {
  const path = at("no/such/file");
  await expect(publishFiles({ [path]: "" }, {})).rejects.toThrow(/write .*: .*; create its directory/);
});

test("of two renderers, neither installs the unchecked text of the other", async () => {
  const check = "grep -q good {}";
  const path = at("a");
  const good = publishFiles({ [path]: "good" }, { check });
  const bad = publishFiles({ [path]: "bad" }, { check });
  expect(await Promise.allSettled([good, bad])).toMatchObject([
    { status: "fulfilled" },
    { reason: { code: "RENDER_CHECK_FAILED" } },
  ]);
  expect(read("a")).toBe("good");
  expectOnly("a");
});

test("keeps an edit that was saved during the check", async () => {
  const published = publishFiles({ [at("a")]: "new" }, { check: "test -e {}" });
  writeFileSync(at("a"), "edited");
  await expect(published).rejects.toMatchObject({ code: "RENDER_FILE_CHANGED" });
  expect(read("a")).toBe("edited");
  expectOnly("a");
});
