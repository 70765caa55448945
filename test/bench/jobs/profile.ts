/** Records where the whole machine spends its CPU time during further turns of one row on one network. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { Background, tryRun, waitFor } from "../../lab/command.ts";
import { type Contender, takeTurns } from "./rounds.ts";

const turns = 6;

/** Fails early, so that no measurement is lost for the lack of perf. */
export function prepareProfiles(folder: string): void {
  if (tryRun(["sh", "-c", "perf --version"]).status !== 0)
    throw new Error("--profile-dir: perf is not installed; run apt install linux-perf");
  mkdirSync(folder, { recursive: true });
}

/**
 * Writes `METRIC-NETWORK.data`, for `perf report`. That looks up a container's libraries in this machine's /usr, so outside
 * the kernel, the names for MPI and Java are right only with `--symfs` and the folder of `jobSystem`.
 */
export async function profile(contender: Contender, folder: string): Promise<void> {
  const file = join(folder, `${contender.work.metric}-${contender.network}.data`);
  // perf starts its command once it records.
  const command = ["sh", "-c", "echo recording; exec sleep infinity"];
  const perf = new Background([
    "perf",
    "record",
    "--all-cpus",
    "-g",
    "--no-buildid",
    "-o",
    file,
    "--",
    ...command,
  ]);
  try {
    await waitFor("perf to record", () => perf.stdout !== "" || !perf.running);
    if (!perf.running) throw new Error(`perf record: ${perf.stderr}`);
    await takeTurns([contender], turns);
  } finally {
    await perf.stop();
  }
}
