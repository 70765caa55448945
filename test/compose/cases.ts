/** Makes a test of each file in `cases/` whose name has a prefix. The tests of one prefix share a laboratory. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { CacheEntry } from "../lab/cache.ts";
import { Comparison } from "./comparison.ts";
import { readCase } from "./compose-case.ts";

export function casePaths(prefix = ""): string[] {
  const folder = join(import.meta.dirname, "cases");
  return readdirSync(folder)
    .filter((name) => name.startsWith(prefix))
    .map((name) => join(folder, name));
}

/** `release` is the Docker of all hosts, instead of Debian's. */
export function testCases(prefix: string, release?: CacheEntry): void {
  const comparison = new Comparison(release);
  beforeAll(() => comparison.start());
  afterAll(() => comparison.dispose());
  for (const path of casePaths(prefix))
    test(`${path.replace(/.*\//, "")} means the same on two hosts as on one`, async () => {
      const { complaints, status } = await comparison.compare(readCase(path));
      expect(complaints, status.join("\n")).toEqual([]);
    });
}
