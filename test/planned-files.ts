/** Joins the table of `test/plan.ts` with the test files that exist. */
import type { TestFile } from "./test-files.ts";

export const tiers = ["quick", "landing", "share1", "share2", "share3", "share4", "share5"] as const;
export type Tier = (typeof tiers)[number];

/**
 * Says how a file shares the machine. Without a mark, it is one of four equal files.
 *
 * - `preferred` judges seconds or lost packets, and mostly waits. It is one of four files, and gets the CPU first.
 * - `timed` judges them under a load of its own, which would starve three other files. It runs beside at most one.
 * - `alone` runs only beside `idle` files. Only one file can have this mark.
 * - `idle` only computes, and gets the CPU time that the other file leaves. It belongs to the tier of that file.
 */
export type Company = "preferred" | "timed" | "alone" | "idle";
export type Plan = Readonly<
  Record<Tier, readonly (readonly [seconds: number, path: string, company?: Company])[]>
>;

export interface PlannedFile extends TestFile {
  readonly tier: Tier;
  readonly seconds: number;
  readonly company: Company | undefined;
}

/** @throws if a file has no tier, or a row has no file */
export function withTiers(files: readonly TestFile[], table: Plan): PlannedFile[] {
  const rows = Object.entries(table).flatMap(([tier, rowsOfTier]) =>
    rowsOfTier.map(([seconds, path, company]) => ({ path, tier: tier as Tier, seconds, company })),
  );
  const byPath = Map.groupBy(rows, ({ path }) => path);
  const paths = new Set(files.map(({ path }) => path));
  const faults = [
    ...files
      .filter(({ path, isUnit }) => !isUnit && !byPath.has(path))
      .map(({ path }) => `${path} has no tier; add a row such as [10, "${path}"] to one`),
    ...[...byPath]
      .filter(([, found]) => found.length > 1)
      .map(([path]) => `${path} has several rows; keep one`),
    ...rows
      .filter(({ path }) => !paths.has(path))
      .map(({ path }) => `${path} does not exist; remove its row`),
  ];
  if (faults.length > 0) throw new Error(faults.map((fault) => `read test/plan.ts: ${fault}`).join("\n"));
  return files
    .map(
      (file): PlannedFile => ({
        ...file,
        tier: "quick",
        seconds: 0,
        company: undefined,
        ...byPath.get(file.path)?.[0],
      }),
    )
    .toSorted((a, b) => tiers.indexOf(a.tier) - tiers.indexOf(b.tier));
}

/** Estimates a run of these tiers. The groups run one after the other, and none ends before its longest file. */
export function minutesOf(files: readonly PlannedFile[], ...chosen: readonly Tier[]): number {
  const timeOf = (workers: number, ...companies: readonly (Company | undefined)[]) => {
    const seconds = files
      .filter((file) => chosen.includes(file.tier) && companies.includes(file.company))
      .map((file) => file.seconds);
    return Math.max(...seconds, seconds.reduce((sum, each) => sum + each, 0) / workers);
  };
  const first = Math.max(timeOf(1, "alone"), timeOf(2, "idle"));
  return (first + timeOf(2, "timed") + timeOf(4, undefined, "preferred")) / 60;
}
