/** Makes a test of each file in `cases/` whose name has one of the prefixes. These tests share a laboratory. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Comparison, type ComparisonOptions } from "./comparison.ts";
import { readCase } from "./compose-case.ts";

/** The prefixes of the cases that have one network without settings. */
export const ofDefaultNetwork = [
  "default-",
  "compose-names",
  "compose-commands",
  "compose-hosts",
  "compose-outside-names",
];

export function casePaths(prefix = ""): string[] {
  const folder = join(import.meta.dirname, "cases");
  return readdirSync(folder)
    .filter((name) => name.startsWith(prefix))
    .map((name) => join(folder, name));
}

export function testCases(prefixes: readonly string[], options?: ComparisonOptions): void {
  const comparison = new Comparison(options);
  beforeAll(() => comparison.start());
  afterAll(() => comparison.dispose());
  for (const path of prefixes.flatMap((prefix) => casePaths(prefix)))
    test(`${path.replace(/.*\//, "")} means the same on two hosts as on one`, async () => {
      const { complaints, status } = await comparison.compare(readCase(path));
      expect(complaints, status.join("\n")).toEqual([]);
    });
}
