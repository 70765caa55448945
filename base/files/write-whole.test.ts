import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { suiteDirectory } from "../../test/fixtures/directory.ts";
import { writeWhole } from "./write-whole.ts";

const root = suiteDirectory();

test("writeWhole() replaces the whole file, readable by its owner only, and leaves no temporary file", () => {
  const path = join(root, "file");
  for (const text of ["first", "second"]) writeWhole(path, text, 0o600);
  expect(readFileSync(path, "utf8")).toBe("second");
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect(readdirSync(root)).toEqual(["file"]);
});

test("writeWhole() reports the path and the reason of a failure", () => {
  const failing = (path: string, code: string) =>
    expect.objectContaining({ code: "FILES_WRITE_FAILED", details: { path, code } });
  expect(() => writeWhole("/dev/full/x", "text", 0o600)).toThrow(failing("/dev/full/x", "ENOTDIR"));
  expect(() => writeWhole("/proc/none", "text", 0o600)).toThrow(failing("/proc/none", "ENOENT"));
});
