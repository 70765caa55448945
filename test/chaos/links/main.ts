/** `npm run chaos:links`: linked datacenters under random partitions. Exit status 1 after a wrong answer or a wrong status. */
import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { bundle } from "../../../cli/bundle/build.ts";
import { installFor } from "../../../packaging/setup/packages.ts";
import { Clouds } from "../../lab/clouds.ts";
import { projectRoot } from "../../rules/source-files.ts";
import { insideSandbox, runInSandbox } from "../../world.ts";
import { Partitions } from "./partitions.ts";

const usage = `usage: npm run chaos:links -- [--seed N] [--minutes 0..120] [--json]
example: npm run chaos:links -- --seed 7 --minutes 10
`;

function readOptions() {
  const text = { type: "string" } as const;
  const flag = { type: "boolean" } as const;
  try {
    const { values } = parseArgs({ options: { seed: text, minutes: text, json: flag, help: flag } });
    const seed = Number(values.seed ?? randomInt(2 ** 30));
    const minutes = Number(values.minutes ?? 10);
    return Number.isInteger(seed) && minutes >= 0 && minutes <= 120
      ? { ...values, seed, minutes }
      : undefined;
  } catch {
    return undefined;
  }
}

async function main(): Promise<number> {
  const options = readOptions();
  if (!options || options.help) {
    (options ? process.stdout : process.stderr).write(usage);
    return options ? 0 : 2;
  }
  if (!insideSandbox()) {
    installFor("test");
    await bundle(projectRoot);
    return runInSandbox([process.execPath, ...process.argv.slice(1)]);
  }
  const { seed, minutes, json } = options;
  process.stderr.write(`seed ${seed}\n`);
  const clouds = new Clouds();
  try {
    const log = (line: string) => void process.stderr.write(`${line}\n`);
    const { counts, status, wrong } = await Partitions.run(clouds, seed, minutes * 60_000, log);
    const lines = [
      ...Object.entries(counts).map((row) => row.join(" ")),
      `wrong ${wrong.length}`,
      ...wrong,
      ...status.verdicts.flatMap(({ holds, against }) => [
        `${against.length > 0 ? "BROKEN" : "ok"} ${holds}`,
        ...against,
      ]),
    ];
    process.stdout.write(
      `${json ? JSON.stringify({ seed, minutes, ...counts, wrong, ...status }) : lines.join("\n")}\n`,
    );
    return wrong.length > 0 || status.verdicts.some(({ against }) => against.length > 0) ? 1 : 0;
  } finally {
    await clouds.dispose();
  }
}

process.exitCode = await main();
