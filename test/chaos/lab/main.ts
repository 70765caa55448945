/**
 * `npm run chaos:lab [-- OPTIONS]`: injects faults into real processes under load, in a sandbox, and judges
 * the outcome. Exits with 1 if a verdict fails and 2 on a usage error. Prints the seed first and the replay
 * command last.
 */
import { parseArgs } from "node:util";
import { installFor } from "../../../packaging/setup/packages.ts";
import { seeded } from "../../fuzz/mutate.ts";
import { run } from "../../lab/command.ts";
import { insideSandbox, runInSandbox } from "../../world.ts";
import { allKinds, type FaultKind, faultKinds, planFaults, printPlan } from "./faults/plan.ts";
import { faultTargets } from "./faults/target-list.ts";
import { roundCount } from "./status/outages.ts";

const minutesDefault = 3;
const roundsDefault = 2;
const minutesMax = 24 * 60;

const usage = `npm run chaos:lab [-- OPTIONS]

Runs three etcd members, two servers and four agents under container, key, lock and DNS load, in isolated network
namespaces. Injects planned faults, lets the fabric recover and checks its invariants. Exits with 1 if a verdict fails.

  --seed N        seed of the plan and the clients; by default a random one, which is printed
  --minutes N     duration of the faults (${minutesDefault}); startup and checks take one more minute
  --faults A,B    only these kinds, which changes the plan
  --rounds N      rounds of outages for the verdict on the status, half a minute each (${roundsDefault}); ${roundCount} meet every kind
  --plan          prints the plan without running it
  --json          prints the figures as one object
  --help          prints this help

To replay a run, pass the same seed, minutes and faults: the same faults hit the same processes at the same times.
The processes are real and their reactions vary, so run a failing seed several times.

${Object.entries(faultKinds)
  .map(([kind, what]) => `  ${kind.padEnd(16)}${what}`)
  .join("\n")}
`;

interface Options {
  readonly seed: number;
  readonly minutes: number;
  readonly kinds: readonly FaultKind[];
  readonly rounds: number;
  readonly plan: boolean;
  readonly json: boolean;
  readonly help: boolean;
}

/** Returns undefined on a usage error. */
function options(): Options | undefined {
  try {
    const { values } = parseArgs({
      options: {
        seed: { type: "string" },
        minutes: { type: "string", default: `${minutesDefault}` },
        faults: { type: "string", default: allKinds.join() },
        rounds: { type: "string", default: `${roundsDefault}` },
        plan: { type: "boolean", default: false },
        json: { type: "boolean", default: false },
        help: { type: "boolean", default: false },
      },
    });
    const minutes = Number(values.minutes);
    const rounds = Number(values.rounds);
    const seed = Number(values.seed ?? Date.now() % 2 ** 32);
    const kinds = allKinds.filter((kind) => values.faults.split(",").includes(kind));
    const isRight =
      minutes >= 0 &&
      minutes <= minutesMax &&
      Number.isInteger(seed) &&
      seed >= 0 &&
      Number.isInteger(rounds) &&
      rounds >= 0 &&
      rounds <= roundCount &&
      kinds.length === values.faults.split(",").length;
    return isRight ? { ...values, seed, minutes, kinds, rounds } : undefined;
  } catch {
    return undefined;
  }
}

async function main(): Promise<number> {
  const request = options();
  if (request?.help) process.stdout.write(usage);
  else if (!request) process.stderr.write(usage);
  if (!request || request.help) return request ? 0 : 2;
  const { seed, minutes, kinds, rounds } = request;
  const durationMs = minutes * 60_000;
  if (request.plan) {
    process.stdout.write(`${printPlan(planFaults(seeded(seed), faultTargets, durationMs, kinds))}\n`);
    return 0;
  }
  if (!insideSandbox()) {
    installFor("test");
    const same = [
      "--seed",
      `${seed}`,
      "--minutes",
      `${minutes}`,
      "--faults",
      kinds.join(),
      "--rounds",
      `${rounds}`,
    ];
    const json = request.json ? ["--json"] : [];
    return runInSandbox([process.execPath, import.meta.filename, ...same, ...json]);
  }
  inMemory();
  const log = (line: string) => void process.stderr.write(`${line}\n`);
  log(`seed ${seed}`);
  const { playChaos } = await import("./play.ts");
  const { report } = await import("./report.ts");
  const result = await playChaos({ seed, durationMs, kinds, rounds, log });
  process.stdout.write(`${request.json ? JSON.stringify(result) : report(result)}\n`);
  return result.verdicts.some(({ against }) => against.length > 0) ? 1 : 0;
}

/** Holds all files of a run. /mnt is private to the sandbox, so a killed run leaves nothing behind. */
function inMemory(): void {
  run(["mount", "-t", "tmpfs", "-o", "size=4g", "tmpfs", "/mnt"]);
  process.env["TMPDIR"] = "/mnt";
}

try {
  process.exitCode = await main();
} catch (error) {
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause.stack : "";
  process.stderr.write(
    `${error instanceof Error ? (error.stack ?? error.message) : String(error)}\n${cause}\n`,
  );
  // Remaining processes end with the sandbox.
  process.exit(1);
}
