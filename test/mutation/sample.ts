/**
 * Draws the sample, and is the plugin by which Stryker skips all other mutants. A mutant's rank depends on its text and not on
 * its line, so most of the sample outlasts an edit.
 */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { relative } from "node:path";

interface Position {
  readonly line: number;
  readonly column: number;
}

/** As Stryker has it. Lines and columns count from 0. */
export interface Mutant {
  readonly id: string;
  readonly fileName: string;
  readonly location: { readonly start: Position; readonly end: Position };
  readonly replacement: string;
}

/** Returns the file and the range, in the form of Stryker's option `mutate`. */
export function rangeOf({ fileName, location: { start, end } }: Mutant): string {
  return `${relative(".", fileName)}:${start.line + 1}:${start.column}-${end.line + 1}:${end.column}`;
}

export function keyOf(mutant: Mutant): string {
  return `${rangeOf(mutant)} ${mutant.replacement}`;
}

/** Returns `FILE: LINE ⇒ REPLACEMENT`, in which « and » enclose the mutated part. */
export function describe({ fileName, location: { start, end }, replacement }: Mutant): string {
  const lines = readFileSync(fileName, "utf8").split("\n");
  const line = lines[start.line] ?? "";
  const rest =
    end.line === start.line
      ? `${line.slice(start.column, end.column)}»${line.slice(end.column)}`
      : `${line.slice(start.column)} ${lines[start.line + 1]} …»`;
  return `${relative(".", fileName)}: ${line.slice(0, start.column)}«${rest} ⇒ ${replacement}`.replaceAll(
    /\s+/g,
    " ",
  );
}

export function sampleOf(mutants: readonly Mutant[], seed: number, count: number): Mutant[] {
  const rankOf = (mutant: Mutant) =>
    createHash("sha256")
      .update(`${seed} ${describe(mutant)}`)
      .digest("hex");
  return mutants
    .map((mutant) => ({ mutant, rank: rankOf(mutant) }))
    .toSorted((a, b) => a.rank.localeCompare(b.rank))
    .slice(0, count)
    .map(({ mutant }) => mutant);
}

/** Stryker runs no mutant that a checker refuses. `HEDDLE_TEST_SAMPLE` names a JSON file with the keys of the sample. */
export const strykerPlugins = [
  {
    kind: "Checker",
    name: "sample",
    factory() {
      const keys = new Set(JSON.parse(readFileSync(process.env["HEDDLE_TEST_SAMPLE"] ?? "", "utf8")));
      const verdict = (mutant: Mutant) =>
        keys.has(keyOf(mutant))
          ? { status: "passed" }
          : { status: "compileError", reason: "not in the sample" };
      return {
        init: async () => undefined,
        check: async (mutants: readonly Mutant[]) =>
          Object.fromEntries(mutants.map((each) => [each.id, verdict(each)])),
      };
    },
  },
];
