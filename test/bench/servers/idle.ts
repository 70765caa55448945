/** The cost of a fabric that nobody uses, as sums over all its processes. Source: proc(5). */
import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { etcdCallsAt } from "../../lab/etcd-calls.ts";
import { memoryOf } from "../fanout/processes.ts";
import { type BenchRow, benchRow, type RowSpec } from "../result.ts";
import type { BenchFabric } from "./fabric.ts";

/** Time in which the processes finish the work of their start. They return its memory at once, and again a minute later. */
export const settleSeconds = 90;
/** A multiple of the periods of Heddle's regular passes, the rarest of which run once per minute. */
export const idleSeconds = 60;
const tickMs = 10;
const roles = ["agents", "servers", "etcd"] as const;

/** Measures all fabrics in the same seconds. Heddle's is the first. */
export async function measureIdle(fabrics: readonly [BenchFabric, ...BenchFabric[]]): Promise<BenchRow[]> {
  const [heddle] = fabrics;
  await sleep(settleSeconds * 1000);
  // etcd needs CPU time for its metrics, so they are read outside of the measured time.
  const calls = { before: callsToEtcd(heddle), sinceMs: performance.now() };
  const ends = fabrics.map(({ pids }) => beginUsage(pids));
  await sleep(idleSeconds * 1000);
  const [ours, theirs] = ends.map((end) => end());
  const callsPerSecond = (callsToEtcd(heddle) - calls.before) / ((performance.now() - calls.sinceMs) / 1000);
  const rows = Object.entries(ours ?? {}).map(([metric, value]) => {
    const consul = metric.startsWith("etcd") ? undefined : theirs?.[metric];
    return benchRow({
      metric: `idle_${metric}`,
      heddle: [value],
      peers: consul === undefined ? {} : { consul: [consul] },
      ...(theirs && budgets[metric]),
    });
  });
  return [
    ...rows,
    benchRow({ metric: "idle_etcd_calls_per_s", heddle: [callsPerSecond], peers: {}, budget: 10 }),
  ];
}

const budgets: Readonly<Record<string, Pick<RowSpec, "budget">>> = {
  cpu_ms_per_s: { budget: 1.6 },
  disk_mib_per_h: { budget: 0.2 },
};

/** Returns a function that ends the measurement. */
export function beginUsage(pids: BenchFabric["pids"]): () => Readonly<Record<string, number>> {
  const all = roles.flatMap((role) => pids[role]);
  const rate = (counter: (pid: number) => number, of: readonly number[] = all) => {
    const before = sum(of.map(counter));
    return () => (sum(of.map(counter)) - before) / idleSeconds;
  };
  const level = (of: readonly number[]) => () => sum(of.map((pid) => memoryOf(pid).privateMiB));
  const figures: readonly (readonly [string, () => number])[] = [
    ["cpu_ms_per_s", rate(cpuMsOf)],
    ...roles.map((role) => [`${role}_cpu_ms_per_s`, rate(cpuMsOf, pids[role])] as const),
    ["wake_ups_per_s", rate(wakeUpsOf)],
    ["disk_mib_per_h", rate((pid) => (counterIn(`/proc/${pid}/io`, "write_bytes") / 2 ** 20) * 3600)],
    ["private_mib", level(all)],
    ...roles.map((role) => [`${role}_private_mib`, level(pids[role])] as const),
  ];
  return () => Object.fromEntries(figures.map(([metric, read]) => [metric, read()]));
}

/** Includes the programs that the process has run, such as `nft`. */
export function cpuMsOf(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return sum(fields.slice(11, 15).map(Number)) * tickMs;
}

/** A thread that goes to sleep is woken later, so its voluntary context switches count its wake-ups. */
function wakeUpsOf(pid: number): number {
  const threads = readdirSync(`/proc/${pid}/task`);
  return sum(threads.map((id) => counterIn(`/proc/${pid}/task/${id}/status`, "voluntary_ctxt_switches")));
}

function counterIn(file: string, name: string): number {
  return Number(new RegExp(`^${name}:\\s+(\\d+)`, "m").exec(readFileSync(file, "utf8"))?.[1]);
}

function callsToEtcd({ servers }: BenchFabric): number {
  return sum(servers.map(etcdCallsAt));
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
