/** A Heddle process under measurement: its start, its CPU time and its memory. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Background, ready, waitFor } from "../../lab/command.ts";
import { projectRoot } from "../../rules/source-files.ts";
import { requireSandbox } from "../../world.ts";
import { serverCore } from "../kv-servers.ts";
import { type BenchRow, benchRow, median } from "../result.ts";

export const httpPort = 8500;
const tickMs = 10;

/** Runs `heddle` with these arguments while `measure` runs. */
export async function withDaemon<T>(
  args: readonly string[],
  measure: (pid: number, directory: string) => Promise<T>,
): Promise<T> {
  return withDirectory((directory) =>
    withProcess(daemonCommand(args, directory), (pid) => measure(pid, directory)),
  );
}

export const heddle = join(projectRoot, "cli/heddle");

export function daemonCommand(args: readonly string[], directory: string): readonly string[] {
  return [
    heddle,
    ...args,
    "--run-dir",
    join(directory, "run"),
    "--data-dir",
    join(directory, "data"),
    "--json",
  ];
}

export async function withDirectory<T>(use: (directory: string) => Promise<T>): Promise<T> {
  requireSandbox();
  const directory = mkdtempSync(join(tmpdir(), "heddle-bench-scale-"));
  try {
    return await use(directory);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Runs a program on the server's core. It is ready when it has printed a line. */
export async function withProcess<T>(
  command: readonly string[],
  measure: (pid: number) => Promise<T>,
): Promise<T> {
  const started = new Background(["taskset", "--cpu-list", serverCore, ...command]);
  try {
    await ready(started, 30_000);
    return await measure(started.pid);
  } finally {
    await started.stop();
  }
}

/** Returns the CPU time of all threads, and of child processes that have ended, such as `nft`. */
export function cpuMs(pid: number): number {
  return threadsCpuMs(pid) + endedChildrenCpuMs(pid);
}

/** Linux rounds this time down to ticks. */
export function endedChildrenCpuMs(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? [];
  return (Number(fields[13]) + Number(fields[14])) * tickMs;
}

export function threadsCpuMs(pid: number): number {
  let ms = 0;
  for (const thread of readdirSync(`/proc/${pid}/task`))
    ms += Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "utf8"), 10) / 1e6;
  return ms;
}

/** Resolves when the process uses less than a tenth of its core. */
export async function idle(pid: number): Promise<void> {
  const isIdle = async () => {
    const beforeMs = cpuMs(pid);
    await sleep(200);
    return cpuMs(pid) - beforeMs < 20 || undefined;
  };
  await waitFor("an idle process", isIdle, 60_000);
}

/** Returns the CPU time that the process spends on the work, including what it does in the background afterwards. */
export async function cpuMsOf(pid: number, work: () => Promise<unknown>): Promise<number> {
  await idle(pid);
  const beforeMs = cpuMs(pid);
  await work();
  await idle(pid);
  return cpuMs(pid) - beforeMs;
}

export function resetPeak(pid: number): void {
  writeFileSync(`/proc/${pid}/clear_refs`, "5");
}

/** Returns the highest resident memory since the start or `resetPeak`. */
export function peakMb(pid: number): number {
  return (Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) * 1024) / 1e6;
}

/**
 * Compares the CPU time at ten times the size with that at `size`. The small size runs three times and counts with its
 * median, because compiling the code in the first run would hide growth. Each run starts empty.
 */
export async function growthRow(
  name: string,
  size: number,
  cpuMsAt: (size: number) => Promise<number>,
): Promise<BenchRow> {
  const small = median([await cpuMsAt(size), await cpuMsAt(size), await cpuMsAt(size)]);
  const large = await cpuMsAt(10 * size);
  return benchRow({
    metric: `${name}_${10 * size}_cpu_ms`,
    heddle: [large],
    peers: { [`at ${size}`]: [small] },
    budget: 12,
  });
}

/** Compares a cost at two sizes, for measurements that fill one process step by step. */
export function sizesRow(
  name: string,
  [small, large]: readonly [number, number],
  costs: readonly number[],
  budget: number,
): BenchRow {
  return benchRow({
    metric: `${name}_${large}_cpu_ms`,
    heddle: costs.slice(1),
    peers: { [`at ${small}`]: costs.slice(0, 1) },
    budget,
  });
}
