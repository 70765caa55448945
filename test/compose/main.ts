/**
 * Compares Compose files by hand, each on one plain engine and on Heddle across two hosts. Images are replaced by stand-ins.
 *
 *   node test/compose/main.ts FILE…
 *
 * A file goes through a whole life (life.ts), unless its key `x-comparison` names other steps (compose-case.ts). Each
 * difference is printed once, after the step at which it first occurs.
 *
 * `HEDDLE_TEST_DOCKER` names another dockerd. The exit status is 1 if a file has a difference that it does not expect.
 */
import { messageOf } from "../../base/errors/index.ts";
import { stage } from "../../packaging/stage.ts";
import { fillCache } from "../lab/cache.ts";
import { condaPrograms } from "../lab/programs.ts";
import { projectRoot } from "../rules/source-files.ts";
import { insideSandbox, runInSandbox } from "../world.ts";

const paths = process.argv.slice(2);
const print = (line: string) => process.stdout.write(`${line}\n`);

/** Each file gets a laboratory of its own, because the subnets of two files may overlap. */
async function compare(path: string): Promise<number> {
  // These modules need the programs.
  const { readCase } = await import("./compose-case.ts");
  const { Comparison } = await import("./comparison.ts");
  const given = readCase(path);
  const comparison = new Comparison();
  try {
    await comparison.start();
    const { observationCount, complaints, status } = await comparison.compare(given, (step, found) => {
      print(`after ${step}: ${found.length} new differences`);
      for (const line of found) print(`  ${line}`);
    });
    for (const row of status) print(`status: ${row}`);
    print(`${path}: ${observationCount} observations, ${complaints.length} unexpected differences`);
    return Math.min(complaints.length, 1);
  } catch (error) {
    print(`${path}: ${messageOf(error)}`);
    return 1;
  } finally {
    await comparison.dispose();
  }
}

if (paths.length === 0) {
  process.stderr.write("usage: node test/compose/main.ts FILE…\n");
  process.exitCode = 2;
} else if (insideSandbox()) {
  process.exitCode = await compare(paths[0] ?? "");
} else {
  await fillCache(condaPrograms());
  await stage(projectRoot);
  process.exitCode = Math.max(
    ...paths.map((path) => runInSandbox([process.execPath, import.meta.filename, path])),
  );
}
