/** Runs seeds and words their verdicts, for the test, the command and the virtual machine. */
import { messageOf } from "../../base/errors/index.ts";
import { Comparison, type Verdict } from "./comparison.ts";
import { catalogue, drawParts, isPossible } from "./parts/catalogue.ts";

export interface Choice {
  /** A regular expression. Only the seed's parts with such a name are used. */
  readonly only?: string | undefined;
  /** A regular expression. The host gets all parts of the catalogue with such a name, instead of the seed's. */
  readonly parts?: string | undefined;
  /** Further options for the command that repeats a seed. */
  readonly flags?: readonly string[];
}

export interface Plan extends Choice {
  readonly seeds: readonly number[];
  /** The `heddle` of the previous release. */
  readonly program?: string | undefined;
}

export interface Report extends Verdict {
  readonly parts: readonly string[];
  /** Empty if the twins agree. */
  readonly failure: string;
}

export async function compareSeed(
  comparison: Comparison,
  seed: number,
  choice: Choice = {},
): Promise<Report> {
  const { only = "", parts: named, flags = [] } = choice;
  const chosen = named
    ? catalogue.filter((part) => part.name.match(named) && isPossible(part))
    : drawParts(seed);
  const used = chosen.filter(({ name }) => name.match(only));
  const verdict = await comparison
    .run(seed, used)
    .catch((error: unknown): Verdict => ({ differences: [messageOf(error)], passing: [], hits: 0 }));
  const parts = used.map(({ name }) => name);
  const lines = [
    `seed ${seed} differs. The host has:`,
    ...indented(parts),
    "With the cache:",
    ...indented(verdict.differences),
    `Repeat it with: ${["npm run compare -- --seed", seed, ...flags].join(" ")}`,
  ];
  return { ...verdict, parts, failure: verdict.differences.length > 0 ? lines.join("\n") : "" };
}

/** Prints a report per seed. Returns true if the twins have always agreed. */
export async function compareSeeds({ seeds, program, ...choice }: Plan): Promise<boolean> {
  const comparison = await Comparison.open(program);
  process.stdout.write(`the nodes run; comparing ${seeds.length} hosts\n`);
  let failures = 0;
  try {
    for (const seed of seeds) {
      const { failure, parts, hits, passing } = await compareSeed(comparison, seed, choice);
      const early = passing.map(
        (all, round) => `round ${round + 1} had ${all.length} differences, such as ${all[0]}`,
      );
      const agreement = [
        `seed ${seed} agrees: ${parts.length} parts, ${hits} cached packets`,
        ...indented(early),
      ];
      process.stdout.write(`${failure || agreement.join("\n")}\n`);
      if (failure) failures++;
    }
  } finally {
    await comparison.dispose();
  }
  return failures === 0;
}

function indented(lines: readonly string[]): string[] {
  return lines.map((line) => `  ${line}`);
}
