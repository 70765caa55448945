/** Runs the stacks of test/long/stacks on overlays, and checks or rewrites their recording. */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { isDeepStrictEqual, parseArgs } from "node:util";
import { installFor } from "../../packaging/setup/packages.ts";
import { fillCache } from "../lab/cache.ts";
import { run } from "../lab/command.ts";
import { condaPrograms, programs, programsFolder } from "../lab/programs.ts";
import { readRecording, record, recordingPath, withoutCounts } from "../long/stacks/recording.ts";
import { type Observations, stackNames } from "../long/stacks/scenario.ts";
import { projectRoot } from "../rules/source-files.ts";
import { debianKernel, defaultKernels } from "./debian-kernel.ts";
import { runInMachine } from "./machine.ts";
import type { Order } from "./overlay-stacks.ts";

const usage = `usage: node test/vm/stacks.ts [--record] [--native] [STACK…]

Deploys stacks on Docker's overlay under QEMU, and compares what their clients see with test/long/stacks/overlay.json,
apart from the numbers of requests. Needs root. The stacks are ${stackNames.join(", ")}.

  --record  rewrite the recording of each stack as soon as it has ended
  --native  use this machine's kernel, which is much faster; all stacks but peers and routed need its IPVS`;
const stackMaxMs = 60 * 60_000;

const { values, positionals } = parseArgs({
  options: { record: { type: "boolean" }, native: { type: "boolean" }, help: { type: "boolean" } },
  allowPositionals: true,
});
const names = stackNames.filter((name) => positionals.length === 0 || positionals.includes(name));
if (values.help || names.length < positionals.length) {
  process.stdout.write(`${usage}\n`);
  process.exit(values.help ? 0 : 2);
}
const failed = new Set(names);

function onLine(line: string): void {
  const name = names.find((each) => line.startsWith(`observed ${each} `));
  if (!name) return;
  const seen = JSON.parse(line.slice(line.indexOf("{"))) as Observations;
  if (values.record) {
    record(name, seen);
    run([join(projectRoot, "node_modules/.bin/biome"), "format", "--write", recordingPath]);
  }
  if (isDeepStrictEqual(withoutCounts(seen), withoutCounts(readRecording()[name]))) failed.delete(name);
}

installFor("test");
await fillCache(condaPrograms());
const argument = JSON.stringify({ names, ...programs("traefik"), inMachine: !values.native } satisfies Order);
const timeoutMs = names.length * stackMaxMs;
if (values.native) {
  const program = [process.execPath, join(import.meta.dirname, "overlay-stacks.ts"), argument];
  const { stdout } = spawn(process.execPath, [join(projectRoot, "test/world.ts"), ...program], {
    stdio: ["ignore", "pipe", "inherit"],
    timeout: timeoutMs,
  });
  stdout.pipe(process.stdout);
  for await (const line of createInterface(stdout)) onLine(line);
} else {
  installFor("vm");
  const extras = { folders: [programsFolder], argument, timeoutMs, onLine };
  await runInMachine(debianKernel(defaultKernels), ["overlay-stacks"], extras);
}
if (failed.size > 0) {
  process.stderr.write(`not as recorded: ${[...failed].join(", ")}\n`);
  process.exitCode = 1;
}
