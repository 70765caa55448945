/**
 * `npm run mutate -- [--seed N] [--count N] [--survivors | --faults]`: tests the tests of subjects.ts, with the faults of faults.ts
 * and a seeded sample of Stryker's mutants. Exits with 1 if a fault goes unnoticed, or more than a tenth of the sample survives.
 *
 * `--survivors` runs only those mutants again that have survived the last run, and `--faults` runs no mutants.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { insideSandbox, runInSandbox } from "../world.ts";
import { equivalents } from "./equivalents.ts";
import { faults } from "./faults.ts";
import { describe, keyOf, type Mutant, rangeOf, sampleOf } from "./sample.ts";
import { sources } from "./subjects.ts";

const strykerVersion = "10.3.0";
/** Stryker has 200 packages, which no other command needs. Here it finds the project's Vitest. */
const folder = resolve(`node_modules/.cache/stryker-${strykerVersion}`);
const stryker = join(folder, "node_modules/@stryker-mutator");
const configFile = "test/mutation/vitest.config.ts";
const killedShareMin = 0.9;
const say = (line: string) => void process.stdout.write(`${line}\n`);

function install(): void {
  if (existsSync(stryker)) return;
  const packages = ["core", "vitest-runner"].map((name) => `@stryker-mutator/${name}@${strykerVersion}`);
  mkdirSync(folder, { recursive: true });
  execFileSync("npm", ["install", "--prefix", folder, "--ignore-scripts", "--legacy-peer-deps", ...packages]);
}

/** Returns true if a test of these files fails. */
function fails(files: readonly string[], fault = ""): boolean {
  const vitest = ["node_modules/vitest/vitest.mjs", "run", "--config", configFile, "--bail=1", "--no-color"];
  const env = { ...process.env, HEDDLE_TEST_FAULT: fault };
  return /Tests +\d+ failed/.test(`${spawnSync(process.execPath, [...vitest, ...files], { env }).stdout}`);
}

/** Returns the number of faults that their test has missed. */
function runFaults(): number {
  if (fails(faults.map(({ test }) => test)))
    throw new Error("apply faults: their tests fail without one; repair those first");
  return faults.filter(({ title, file, from, test }) => {
    if (!readFileSync(file, "utf8").includes(from))
      throw new Error(`apply "${title}": ${file} has changed; update faults.ts`);
    const isKilled = fails([test], title);
    say(`${isKilled ? "killed  " : "SURVIVED"}  ${title}`);
    return !isKilled;
  }).length;
}

async function allMutants(): Promise<readonly Mutant[]> {
  const { Instrumenter } = await import(join(stryker, "instrumenter/dist/src/index.js"));
  const silent = new Proxy({}, { get: () => () => false });
  const files = sources.map((name) => ({
    name: resolve(name),
    content: readFileSync(name, "utf8"),
    mutate: true,
  }));
  const options = { plugins: null, excludedMutations: [], ignorers: [] };
  return (await new Instrumenter(silent).instrument(files, options)).mutants;
}

async function survivorsOf(mutants: readonly Mutant[]): Promise<Mutant[]> {
  process.env["HEDDLE_TEST_SAMPLE"] = join(folder, "sample.json");
  writeFileSync(process.env["HEDDLE_TEST_SAMPLE"], JSON.stringify(mutants.map(keyOf)));
  const { Stryker } = await import(join(stryker, "core/dist/src/index.js"));
  const results: readonly (Mutant & { readonly status: string })[] = await new Stryker({
    mutate: [...new Set(mutants.map(rangeOf))],
    plugins: [join(stryker, "vitest-runner/dist/src/index.js"), join(import.meta.dirname, "sample.ts")],
    checkers: ["sample"],
    testRunner: "vitest",
    vitest: { configFile, pool: "forks", related: false },
    concurrency: 2 * availableParallelism(),
    dryRunTimeoutMinutes: 20,
    // A busy machine must not kill a mutant.
    timeoutMS: 30_000,
    reporters: ["progress-append-only"],
    ignorePatterns: ["/dist", "/docs", "/.test-results"],
    tempDirName: "mutants.tmp",
    cleanTempDir: "always",
    // Both need the API of TypeScript 5, and no test checks types.
    disableTypeChecks: false,
    tsconfigFile: "none",
  }).runMutationTest();
  const from0 = ({ line, column }: Mutant["location"]["start"]) => ({ line: line - 1, column: column - 1 });
  const killed = results
    .filter(({ status }) => ["Killed", "Timeout", "RuntimeError"].includes(status))
    .map((each) =>
      keyOf({ ...each, location: { start: from0(each.location.start), end: from0(each.location.end) } }),
    );
  return mutants.filter((mutant) => !killed.includes(keyOf(mutant)));
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      seed: { type: "string", default: "1" },
      count: { type: "string", default: "300" },
      survivors: { type: "boolean" },
      faults: { type: "boolean" },
    },
  });
  if (!insideSandbox()) {
    if (!values.faults) install();
    return runInSandbox([process.execPath, import.meta.filename, ...process.argv.slice(2)]);
  }
  const missed = values.survivors ? 0 : runFaults();
  if (values.faults) return missed > 0 ? 1 : 0;
  const all = await allMutants();
  const sample = sampleOf(all, Number(values.seed), Number(values.count));
  const killedFile = join(folder, "killed.json");
  const known = new Set<string>(values.survivors ? JSON.parse(readFileSync(killedFile, "utf8")) : []);
  const survivors = await survivorsOf(sample.filter((mutant) => !known.has(describe(mutant))));
  const killed = sample.filter((mutant) => !survivors.includes(mutant));
  writeFileSync(killedFile, JSON.stringify(killed.map(describe)));
  for (const line of survivors.map(describe).toSorted()) {
    const reason = equivalents.find(([part]) => line.includes(part))?.[1];
    say(reason ? `equivalent  ${line}: ${reason}` : `SURVIVED  ${line}`);
  }
  say(
    `${killed.length} of ${sample.length} mutants were killed, from ${all.length} with seed ${values.seed}.`,
  );
  return missed > 0 || killed.length < killedShareMin * sample.length ? 1 : 0;
}

process.exitCode = await main();
