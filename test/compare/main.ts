/** `npm run compare`: more seeds of the comparison with and without the fast path. Exits with 1 on a difference. */
import { parseArgs } from "node:util";
import { shellWord } from "../../base/text/index.ts";
import { bundle } from "../../cli/bundle/build.ts";
import { installFor } from "../../packaging/setup/packages.ts";
import { fillCache } from "../lab/cache.ts";
import { builtRelease, previous, programOf } from "../lab/releases.ts";
import { projectRoot } from "../rules/source-files.ts";
import { debianKernel, defaultKernels } from "../vm/debian-kernel.ts";
import { runInMachine } from "../vm/machine.ts";
import { insideSandbox, runInSandbox } from "../world.ts";
import { compareSeeds, type Plan } from "./seeds.ts";

const usage = `usage: npm run compare -- [--seed N] [--seeds COUNT] [OPTION…]

Builds random hosts, and sends the same traffic through them with and without the fast path. Needs root.

  --seed N[,N…]  the first seed, or a list; default: by the clock
  --seeds COUNT  default: 1 with --seed, or else 20
  --only REGEX   use only those parts of a seed whose names match, to find the cause of a difference
  --parts REGEX  use all parts of the catalogue whose names match, instead of those of the seed
  --previous     run release ${previous.version} instead of this checkout
  --vm           run on Debian's kernel under QEMU, which has VLANs, bonds and more qdiscs`;

async function main(): Promise<number> {
  const text = { type: "string" } as const;
  const flag = { type: "boolean" } as const;
  const {
    seed,
    seeds: count = seed ? "1" : "20",
    ...options
  } = parseArgs({
    options: { seed: text, seeds: text, only: text, parts: text, previous: flag, vm: flag, help: flag },
  }).values;
  if (options.help || !/^\d+(,\d+)* [1-9]\d*$/.test(`${seed ?? 0} ${count}`)) {
    process.stdout.write(`${usage}\n`);
    return options.help ? 0 : 2;
  }
  const firsts = seed?.split(",").map(Number) ?? [Date.now() % 2 ** 31];
  const plan: Plan = {
    seeds: firsts.flatMap((first) => Array.from({ length: Number(count) }, (_, index) => first + index)),
    only: options.only,
    parts: options.parts,
    program: options.previous ? programOf(previous) : undefined,
    flags: Object.entries(options).map(
      ([name, value]) => `--${name}${value === true ? "" : ` ${shellWord(`${value}`)}`}`,
    ),
  };
  if (insideSandbox()) return (await compareSeeds(plan)) ? 0 : 1;

  installFor(options.vm ? "vm" : "test");
  const releases = options.previous ? [builtRelease(previous)] : [];
  await fillCache(releases);
  await bundle(projectRoot);
  if (!options.vm) return runInSandbox([process.execPath, import.meta.filename, ...process.argv.slice(2)]);
  const extras = { folders: releases.map(({ path }) => path), argument: JSON.stringify(plan) };
  return (await runInMachine(debianKernel(defaultKernels), ["compare"], extras)) ? 0 : 1;
}

process.exitCode = await main();
