/**
 * `npm run fuzz -- NAME [--count N] [--seed N]`: a long run of one fuzzer, in a sandbox. Exits with 1 on a failure; the
 * seed and the input are printed.
 */
import { parseArgs } from "node:util";
import { bundle } from "../../cli/bundle/build.ts";
import { installFor } from "../../packaging/setup/packages.ts";
import { projectRoot } from "../rules/source-files.ts";
import { insideSandbox, runInSandbox } from "../world.ts";
import { type Fuzzer, fuzz, longCounts } from "./fuzz.ts";

async function main(): Promise<number> {
  const { positionals, values } = parseArgs({
    allowPositionals: true,
    options: { count: { type: "string" }, seed: { type: "string" } },
  });
  const name = positionals.join() as Fuzzer;
  const count = Number(values.count ?? longCounts[name]);
  const options = { count, seed: Number(values.seed ?? Date.now() % 2 ** 31) };
  if (!Object.hasOwn(longCounts, name) || !Number.isInteger(options.count + options.seed)) {
    process.stderr.write(`usage: npm run fuzz -- NAME [--count N] [--seed N]\n`);
    process.stderr.write(`names: ${Object.keys(longCounts).join(", ")}\n`);
    return 2;
  }
  if (!insideSandbox()) {
    installFor("test");
    await bundle(projectRoot);
    return runInSandbox([process.execPath, import.meta.filename, ...process.argv.slice(2)]);
  }
  // A failure of the lab's ending has no report that could name the seed.
  process.stderr.write(`seed ${options.seed}\n`);
  const result = await fuzz(name, options);
  process.stdout.write(`${JSON.stringify({ ...options, ...result }, undefined, 2)}\n`);
  return result.failures.length > 0 ? 1 : 0;
}

process.exitCode = await main();
