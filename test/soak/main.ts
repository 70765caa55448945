/** `npm run soak`: real processes under a steady load, in a sandbox. */
import { parseArgs } from "node:util";
import { bundle } from "../../cli/bundle/build.ts";
import { installFor } from "../../packaging/setup/packages.ts";
import { projectRoot } from "../rules/source-files.ts";
import { insideSandbox, runInSandbox } from "../world.ts";
import { soak } from "./soak.ts";

const minutesMax = 1440;
const usage = `usage: npm run soak -- [--minutes N] [--servers 1|3] [--light] [--fast-path] [--json]

Runs a fabric under a steady load of containers, connections, services, DNS queries, keys, locks, policies and tokens, each
with a name of its own. Needs root. Exits with status 1 if an answer is wrong, an error is logged, or heap, memory, open files,
tracked flows or the size of the store still grow at the end. Heap and memory count after a forced garbage collection;
before it, a process may have twice that memory.

  --minutes N  duration, 1 to ${minutesMax} (default 30); below 15, histories are still filling and memory may grow
  --servers N  1: a server and two agents (default); 3: the production fabric, with etcd, ACLs and one more node
  --light      use about a tenth of a core beyond an idle fabric; histories then take about half an hour to fill
  --fast-path  run the agents with the fast path
  --json       print the verdicts as one JSON object in the last line

Example: npm run soak -- --minutes 120 --servers 3 --light`;

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

function readOptions() {
  try {
    const { values } = parseArgs({
      options: {
        minutes: { type: "string", default: "30" },
        servers: { type: "string", default: "1" },
        light: { type: "boolean", default: false },
        "fast-path": { type: "boolean", default: false },
        json: { type: "boolean" },
        help: { type: "boolean" },
      },
    });
    const minutes = Number(values.minutes);
    if (!["1", "3"].includes(values.servers)) throw new Error("--servers must be 1 or 3");
    if (minutes >= 1 && minutes <= minutesMax) return { ...values, minutes };
    throw new Error(`--minutes must be a number from 1 to ${minutesMax}`);
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n\n${usage}\n`);
    return undefined;
  }
}

async function main(): Promise<number> {
  const options = readOptions();
  if (!options) return 2;
  if (options.help) {
    print(usage);
    return 0;
  }
  if (!insideSandbox()) {
    installFor("test");
    await bundle(projectRoot);
    return runInSandbox([process.execPath, import.meta.filename, ...process.argv.slice(2)]);
  }
  const { minutes, "fast-path": hasFastPath, light: isLight } = options;
  const verdicts = await soak(
    { minutes, hasFastPath, isLight, isProduction: options.servers === "3" },
    print,
  );
  for (const { subject, isMet, summary } of verdicts)
    print(`${isMet ? "ok    " : "FAILED"}  ${subject.padEnd(28)}${summary}`);
  if (options.json) print(JSON.stringify({ minutes, verdicts }));
  return verdicts.every(({ isMet }) => isMet) ? 0 : 1;
}

process.exitCode = await main();
