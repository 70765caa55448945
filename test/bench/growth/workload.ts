/** Fills a process to a size and then to ten times that, and compares the CPU time of each operation. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { BenchRow } from "../result.ts";
import { repeat } from "../scale/clients.ts";
import { cpuMs, httpPort, idle, sizesRow } from "../scale/daemon.ts";
import { rootToken } from "./up.ts";

/** `round` never repeats within a workload. */
type Operation = (round: number) => unknown;

export interface Workload {
  readonly size: number;
  /** The processes that count. With the benchmark's own, the commands that it runs count too. */
  readonly pids: readonly number[];
  /** The items cause work of their own, and an operation only waits for a share of it. */
  readonly isNeverIdle?: boolean;
  /** Adds one item. */
  readonly add: (at: number) => unknown;
  /** Operations whose job is the same at any size. */
  readonly single?: Readonly<Record<string, Operation>>;
  /** Operations whose job includes every item. */
  readonly whole?: Readonly<Record<string, Operation>>;
}

/** Starts what the workload needs, and stops it after `measure`. */
export type Part = (measure: (workload: Workload) => Promise<void>) => Promise<void>;

const budgets = { single: 2, whole: 12 } as const;
/** An operation repeats until it reaches one of these limits. */
const series = { roundsMax: 100, cpuMsMax: 200 };

export async function measurePart(name: string, part: Part, profileDir?: string): Promise<BenchRow[]> {
  const rows: BenchRow[] = [];
  await part(async (workload) => {
    const { size, pids, add } = workload;
    const sizes = [size, 10 * size] as const;
    const operations = (["single", "whole"] as const).flatMap((kind) =>
      Object.entries(workload[kind] ?? {}).map(([title, run]) => ({
        metric: `${name}_${title}`,
        budget: budgets[kind],
        run,
        costs: [] as number[],
      })),
    );
    const counter = { round: 0 };
    for (const [step, count] of sizes.entries()) {
      const from = sizes[step - 1] ?? 0;
      await repeat(count - from, 8, async (at) => add(from + at));
      for (const { metric, run, costs, budget } of operations) {
        const next = () => run(counter.round++);
        // The first series pays once for compiling the code, and for collecting the garbage of `add`.
        await cpuMsPerRound(workload, next);
        costs.push(await cpuMsPerRound(workload, next));
        const [small = 0, large = 0] = costs;
        if (large > budget * small && profileDir !== undefined && pids[0] !== process.pid)
          await saveProfile(profileDir, metric, next);
      }
    }
    rows.push(...operations.map(({ metric, costs, budget }) => sizesRow(metric, sizes, costs, budget)));
  });
  return rows;
}

/** Includes the work that follows in the background. */
async function cpuMsPerRound({ pids, isNeverIdle }: Workload, run: () => unknown): Promise<number> {
  const usedMs = () => pids.reduce((sum, pid) => sum + cpuMs(pid), 0);
  const settle = () => Promise.all(isNeverIdle ? [] : pids.map(idle));
  await settle();
  const beforeMs = usedMs();
  let rounds = 0;
  // Reading the CPU time costs some itself, so each batch is as long as all before it.
  while (rounds < series.roundsMax && usedMs() - beforeMs < series.cpuMsMax)
    for (const end = Math.min(2 * rounds + 1, series.roundsMax); rounds < end; rounds++) await run();
  await settle();
  return (usedMs() - beforeMs) / rounds;
}

/** Profiles the first process, for a row that has missed its budget. */
async function saveProfile(directory: string, name: string, run: () => unknown): Promise<void> {
  const url = `http://127.0.0.1:${httpPort}/debug/pprof/profile?seconds=1&token=${rootToken}`;
  const profile = fetch(url).then((response) => response.bytes());
  for (const endMs = performance.now() + 1000; performance.now() < endMs;) await run();
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, `${name}.pprof`), await profile);
}
