import { statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { suiteDirectory } from "../../test/fixtures/directory.ts";
import { makeDirectory } from "./make-directory.ts";

const root = suiteDirectory();

const modeOf = (path: string) => statSync(path).mode & 0o777;
const failing = (at: string, code: string, path = at) =>
  expect.objectContaining({ code: "FILES_DIRECTORY_FAILED", details: { path, at, code } });

test("makeDirectory() creates each missing directory with the mode and leaves existing ones unchanged", () => {
  makeDirectory(join(root, "a/b"), 0o700);
  makeDirectory(join(root, "a/b/../b/c"), 0o750);
  expect(["a", "a/b", "a/b/c"].map((path) => modeOf(join(root, path)))).toEqual([0o700, 0o700, 0o750]);
  makeDirectory("/", 0o700);
});

test("makeDirectory() reports a file system that cannot create directories and does not hang", () => {
  expect(() => makeDirectory("/proc/none/x", 0o700)).toThrow(failing("/proc/none", "ENOENT", "/proc/none/x"));
  expect(() => makeDirectory("/proc/none", 0o700)).toThrow(
    /its file system allows no directories there; name/,
  );
});

test("makeDirectory() names a file or a dangling link that blocks the path", () => {
  const file = join(root, "file");
  writeFileSync(file, "");
  expect(() => makeDirectory(file, 0o700)).toThrow(failing(file, "EEXIST"));
  expect(() => makeDirectory(join(file, "x"), 0o700)).toThrow(failing(file, "EEXIST", join(file, "x")));
  const link = join(root, "link");
  symlinkSync(join(root, "nowhere"), link);
  expect(() => makeDirectory(join(link, "x"), 0o700)).toThrow(failing(link, "EEXIST", join(link, "x")));
});
