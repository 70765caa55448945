/** Checks the tiers of test/plan.ts, and the constant of the previous release. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import manifest from "../../package.json" with { type: "json" };
import { longBesideShort, spreadAmong } from "../file-order.ts";
import { previous } from "../lab/releases.ts";
import { namedPaths, plannedFiles, shares } from "../plan.ts";
import { prerequisitesOf, programsOf } from "../prerequisites.ts";
import type { TestFile } from "../test-files.ts";
import { tiersNamed } from "../tiers.ts";
import { projectRoot } from "./source-files.ts";

const files = plannedFiles();

describe("the plan", () => {
  const tiersOf = (paths: readonly string[], seconds = {}) => {
    const made = paths.map((path) => ({ path, isUnit: !path.startsWith("test/") }) as TestFile);
    return Object.fromEntries(plannedFiles(made, seconds).map(({ path, tier }) => [path, tier]));
  };

  test("gives a new file the tier of its folder", () => {
    expect(tiersOf(["dns/new.test.ts", "test/e2e/new.test.ts", "test/long/new.test.ts"])).toEqual({
      "dns/new.test.ts": "quick",
      "test/e2e/new.test.ts": "landing",
      "test/long/new.test.ts": expect.stringMatching(/^share\d$/),
    });
  });

  test("divides the long files evenly, and moves none for a new or a deleted file", () => {
    const paths = [...shares, ...shares].map((_, index) => `test/long/${index}.test.ts`);
    const seconds = Object.fromEntries(paths.map((path, index) => [path, 10 + index]));
    const divided = tiersOf(paths, seconds);
    const sums = shares.map((share) =>
      paths.reduce((sum, path) => sum + (divided[path] === share ? (seconds[path] ?? 0) : 0), 0),
    );
    expect(new Set(sums).size).toBe(1);
    const kept = paths.slice(1);
    expect(tiersOf(["test/long/new.test.ts", ...kept], seconds)).toMatchObject(
      Object.fromEntries(kept.map((path) => [path, divided[path]])),
    );
  });

  test("names only files that exist", () => {
    expect(namedPaths.filter((named) => !files.some(({ path }) => path === named))).toEqual([]);
  });

  test("has no file in quick that is timed or needs the cache", () => {
    const unfit = files.filter(
      (file) =>
        file.tier === "quick" &&
        (file.company || prerequisitesOf(file).length > 0 || programsOf(file).length > 0),
    );
    expect(unfit.map(({ path }) => path)).toEqual([]);
  });

  test("has one file that runs alone, and the idle files in its tier", () => {
    const alone = files.filter(({ company }) => company === "alone");
    expect(alone).toHaveLength(1);
    expect(files.filter(({ company, tier }) => company === "idle" && tier !== alone[0]?.tier)).toEqual([]);
  });
});

test("long files run beside short ones, and preferred files far from each other", () => {
  const secondsOf = (seconds: number) => seconds;
  expect(longBesideShort([9, 8, 5, 4, 3, 2], secondsOf)).toEqual([9, 2, 3, 4, 8, 5]);
  expect(spreadAmong([9, 9, 9, 9], [2, 1, 1], secondsOf)).toEqual([2, 9, 9, 1, 9, 1, 9]);
  expect(spreadAmong([], [2, 0], secondsOf)).toEqual([2, 0]);
});

test("test/landing-share names a share", () => {
  expect(shares).toContain(tiersNamed("share")[0]);
});

test("the previous release is the changelog's latest before this version", () => {
  const dated = readFileSync(join(projectRoot, "CHANGELOG.md"), "utf8").match(
    /(?<=^## \[)[\d.]+(?=\] - \d)/gm,
  );
  expect(dated?.find((version) => version !== manifest.version)).toBe(previous.version);
});
