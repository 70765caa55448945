/**
 * The CPU time that `heddle up` spends on one change of its host, on a small host and on one with ten times the containers,
 * ports or peers. Each change stands alone, so that no pass serves two of them. The time includes `nft` and all later work in the
 * background, but not what the idle process uses meanwhile.
 *
 * All hosts run at once, each in its own network namespace. They share their waits and the machine's load.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { FilledHost, type HostSize } from "./filled-host.ts";
import { type BenchRow, benchRow } from "./result.ts";
import { endedChildrenCpuMs, idle, threadsCpuMs } from "./scale/daemon.ts";

export const hostSizes = [30, 300] as const;
export const growths = ["containers", "ports", "peers"] as const;
type Growth = (typeof growths)[number];

const rounds = 11;
const idleRounds = 4;
/** Longer than the delay of a pass at 300 containers, and than IPv6's detection of duplicates. */
const aftermathMs = 3000;

const [few, many] = hostSizes;
const small = { containers: few, peers: few, hasPorts: false };
const compared: Readonly<Record<Growth, readonly [HostSize, HostSize]>> = {
  containers: [small, { ...small, containers: many }],
  ports: [
    { ...small, hasPorts: true },
    { ...small, hasPorts: true, containers: many },
  ],
  peers: [small, { ...small, peers: many }],
};

export async function measureHostGrowth(chosen: readonly Growth[]): Promise<BenchRow[]> {
  const sizes = [...new Set(chosen.flatMap((growth) => compared[growth]))];
  const hosts = await Promise.all(sizes.map((size, i) => FilledHost.open(`host${i}`, size)));
  try {
    const measure = (change: (host: FilledHost) => unknown) =>
      Promise.all(hosts.map((host) => cpuMsPerChange(host.pid, () => change(host))));
    const costs = {
      add: await measure((host) => host.addContainer()),
      other_veth: await measure((host) => host.addOtherVeth()),
    };
    return Object.entries(costs).flatMap(([name, byHost]) =>
      chosen.map((growth) => {
        const [atFew = [], atMany = []] = compared[growth].map((size) => byHost[sizes.indexOf(size)]);
        return tenfoldRow(`${name}_beside_${growth}`, atFew, atMany);
      }),
    );
  } finally {
    await Promise.all(hosts.map((host) => host.stop()));
  }
}

export function tenfoldRow(name: string, atFew: readonly number[], atMany: readonly number[]): BenchRow {
  return benchRow({
    metric: `${name}_${many}_cpu_ms`,
    heddle: atMany,
    peers: { [`at ${few}`]: atFew },
    budget: 1.2,
  });
}

/** Returns the CPU time of each round. That of child processes is too coarse for one round, so each has the average. */
export async function cpuMsPerChange(pid: number, change: (round: number) => unknown): Promise<number[]> {
  const repeat = async (count: number, work: (round: number) => unknown) => {
    const childrenMs = endedChildrenCpuMs(pid);
    const all: number[] = [];
    for (let round = 0; round < count; round++) {
      const beforeMs = threadsCpuMs(pid);
      await work(round);
      await sleep(aftermathMs);
      all.push(threadsCpuMs(pid) - beforeMs);
    }
    return all.map((ms) => ms + (endedChildrenCpuMs(pid) - childrenMs) / count);
  };
  await sleep(aftermathMs);
  await idle(pid);
  const all = await repeat(rounds, change);
  // The work of every minute falls into some rounds. The median of the others leaves it out too.
  const idleMs = Math.min(...(await repeat(idleRounds, () => undefined)));
  return all.map((ms) => ms - idleMs);
}
