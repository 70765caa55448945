/** Checks the table of tiers in test/plan.ts, and the constant of the previous release. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { createProgram } from "../../cli/program.ts";
import manifest from "../../package.json" with { type: "json" };
import { longBesideShort, spreadAmong } from "../file-order.ts";
import { previous } from "../lab/releases.ts";
import { plannedFiles } from "../plan.ts";
import { minutesOf, type Plan, tiers, withTiers } from "../planned-files.ts";
import { prerequisitesOf, programsOf } from "../prerequisites.ts";
import { withSeconds } from "../recorded-seconds.ts";
import { readBy } from "../tested-tree.ts";
import { tiersNamed } from "../tiers.ts";
import { projectRoot } from "./source-files.ts";

/**
 * By the clock, `npm test` has 5 minutes with its installation, `.ci/run` has 65 with an empty cache, and all tiers have 120
 * with a full one. The rows count neither the start of a file, nor the checks, nor the builds of the cache.
 */
const minutesMax = { quick: 3, landingAndShare: 37, all: 115 };
const files = plannedFiles();

describe("the table of tiers", () => {
  const tiersOf = (paths: readonly string[], rows: Partial<Plan>) =>
    withTiers(
      files.filter(({ path }) => paths.includes(path)),
      rows as Plan,
    ).map(({ tier, seconds }) => [tier, seconds]);
  const system = "test/e2e/cni.test.ts";
  const unit = "base/clock/deadlines.test.ts";

  test("gives a file the tier of its row, and a unit test without a row the tier quick", () => {
    expect(tiersOf([system, unit], { share2: [[7, system]] })).toEqual([
      ["quick", 0],
      ["share2", 7],
    ]);
  });

  test("refuses a file without a tier, a file with two, and a row without a file", () => {
    expect(() => tiersOf([system], {})).toThrow(`${system} has no tier`);
    expect(() => tiersOf([system], { quick: [[1, system]], landing: [[1, system]] })).toThrow("several rows");
    expect(() => tiersOf([], { quick: [[1, system]] })).toThrow("does not exist");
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

  test("keeps `npm test`, each landing and all tests within its minutes", () => {
    expect(minutesOf(files, "quick")).toBeLessThanOrEqual(minutesMax.quick);
    for (const share of tiersNamed("shares"))
      expect(minutesOf(files, "landing", share), share).toBeLessThanOrEqual(minutesMax.landingAndShare);
    expect(minutesOf(files, ...tiers)).toBeLessThanOrEqual(minutesMax.all);
  });

  test("takes measured seconds, and a row for a unit test that has become slow", () => {
    const table = (quick: string, timed: number) =>
      `  quick: [\n${quick}  ],\n  share1: [[${timed}, "a", "timed"], [5, "b"]]`;
    const measured = new Map(Object.entries({ a: 12, slow: 2, fast: 1 }));
    expect(withSeconds(table("", 9), measured)).toBe(table('    [2, "slow"],\n', 12));
  });
});

test("long files run beside short ones, and preferred files far from each other", () => {
  const secondsOf = (seconds: number) => seconds;
  expect(longBesideShort([9, 8, 5, 4, 3, 2], secondsOf)).toEqual([9, 2, 3, 4, 8, 5]);
  expect(spreadAmong([9, 9, 9, 9], [2, 1, 1], secondsOf)).toEqual([2, 9, 9, 1, 9, 1, 9]);
  expect(spreadAmong([], [2, 0], secondsOf)).toEqual([2, 0]);
});

test("a landing runs one of at most five shares", () => {
  expect(tiersNamed("shares").length).toBeLessThanOrEqual(5);
  expect(tiersNamed("shares")).toContain(tiersNamed("share")[0]);
});

test.each([
  ["SECURITY.md", "overlay/nft/source-table.test.ts"],
  ["docs/guides/setup.md", "test/long/production.test.ts"],
  ["docs/tutorials/haproxy.md", "test/long/tutorials.test.ts"],
  ["docs/reference/metrics.md", "test/conformance/prometheus.test.ts"],
  ["README.md", "test/long/readme-machines.test.ts"],
])("a change of %s voids the result of %s, and few others", (page, reader) => {
  const readers = files.filter((file) => readBy(file, [page]).length > 0).map(({ path }) => path);
  expect(readers).toContain(reader);
  expect(readers.length).toBeLessThan(15);
});

test("the previous release is the changelog's latest before this version, and a node can return to it", () => {
  const dated = readFileSync(join(projectRoot, "CHANGELOG.md"), "utf8").match(
    /(?<=^## \[)[\d.]+(?=\] - \d)/gm,
  );
  expect(dated?.find((version) => version !== manifest.version)).toBe(previous.version);
  const down = createProgram().commands.find((command) => command.name() === "down");
  expect(down?.options.find(({ long }) => long === "--rollback")?.argChoices).toContain(previous.version);
});
