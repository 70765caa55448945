/** `npm run chaos:clouds [-- OPTIONS]`: random partitions between three clouds, in a sandbox of its own. */
import { parseArgs } from "node:util";
import { installFor } from "../../../packaging/setup/packages.ts";
import { run } from "../../lab/command.ts";
import { insideSandbox, runInSandbox } from "../../world.ts";

const usage = `npm run chaos:clouds [-- --seed N --minutes N]

Cuts links between three clouds, unplugs nodes and kills agents, while containers come and go and keys rotate. Checks that no
two containers have the same address, that all pairs are connected after each healing, and that the fabric status names
every outage. The first minutes go through every kind of fault. Prints the figures and verdicts as JSON.

  --seed N        selects the faults (default: a new one, which is printed)
  --minutes N     duration, at most 1440 (default: 10); 0 ends after the round of every kind

Exit status: 1 if a check fails, 2 for wrong options.
`;

function readOptions(): { readonly seed: number; readonly minutes: number } | undefined {
  try {
    const { values } = parseArgs({ options: { seed: { type: "string" }, minutes: { type: "string" } } });
    const seed = Number(values.seed ?? Date.now() % 2 ** 31);
    const minutes = Number(values.minutes ?? 10);
    return Number.isInteger(seed) && minutes >= 0 && minutes <= 1440 ? { seed, minutes } : undefined;
  } catch {
    return undefined;
  }
}

const options = readOptions();
if (!options) {
  process.stderr.write(usage);
  process.exitCode = process.argv.includes("--help") ? 0 : 2;
} else if (insideSandbox()) {
  process.stderr.write(`seed ${options.seed}\n`);
  const { playPartitions } = await import("./play-partitions.ts");
  const result = await playPartitions(options);
  process.stdout.write(`${JSON.stringify({ ...options, ...result })}\n`);
  if (result.verdicts.some(({ against }) => against.length > 0)) process.exitCode = 1;
} else {
  installFor("test");
  run(["npm", "run", "bundle"], { timeoutMs: 600_000 });
  process.exitCode = runInSandbox(process.argv);
}
