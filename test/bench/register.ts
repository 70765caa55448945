/**
 * The time from the call that registers an instance on one node until the DNS of another node answers with it: three nodes and a
 * server as processes of their own, on a lab's underlay. Both other nodes are queried each millisecond. Then the time that 1,000
 * registrations take.
 *
 * The path has a dozen wake-ups in five processes, so its tail shows each moment in which a hypervisor withholds a processor.
 * Two further rows leave out the registrations during which Linux counted such stolen time.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ApiClient } from "../../api/index.ts";
import { TestCluster } from "../lab/test-cluster.ts";
import { startNameWatcher } from "./name-watcher.ts";
import { measureRegistrations } from "./registrations.ts";
import { type BenchResult, type BenchRow, benchRow, machine, quantile } from "./result.ts";

export interface RegisterBenchOptions {
  readonly registrations?: number;
}

/** Until the DNS threads have started, and V8 has compiled the path. */
const warmUps = 100;
/** The first query for a name costs an extra round trip, which must not be measured. */
const settleMs = 50;

export async function measureRegister(options: RegisterBenchOptions = {}): Promise<BenchResult> {
  const rows = await measureUntilNamed(options);
  return { bench: "register", machine: machine(), rows: [...rows, await measureRegistrations()] };
}

async function measureUntilNamed({ registrations = 500 }: RegisterBenchOptions): Promise<BenchRow[]> {
  const cluster = await TestCluster.open({ hosts: { h1: 1, h2: 1, h3: 2 } });
  const [h1, ...others] = cluster.hosts;
  if (!h1) throw new Error("the cluster has no host");
  const watchers = others.map(({ enter }) => startNameWatcher(enter));
  try {
    const api = new ApiClient({ kind: "unix", path: join(h1.runDir, "api.sock") });
    const tookMs: number[] = [];
    const undisturbedMs: number[] = [];
    for (let i = -warmUps; i < registrations; i++) {
      const name = `fresh-${i + warmUps}`;
      const address = `10.99.${(i + warmUps) >> 8}.${(i + warmUps) & 255}`;
      await Promise.all(watchers.map((watcher) => watcher.begin(`${name}.service.consul`, address)));
      await sleep(settleMs);
      const stolenBefore = stolenTicks();
      const startMs = performance.timeOrigin + performance.now();
      const service = JSON.stringify({ ID: name, Name: name, Address: address, Port: 80 });
      const [, ...seenMs] = await Promise.all([
        api.send("PUT", "/v1/agent/service/register", service),
        ...watchers.map((watcher) => watcher.seenMs()),
      ]);
      if (i < 0) continue;
      const times = seenMs.map((atMs) => atMs - startMs);
      tookMs.push(...times);
      if (stolenTicks() === stolenBefore) undisturbedMs.push(...times);
    }
    const row = (name: string, value: number) => ({
      metric: `register_to_dns_${name}`,
      heddle: [value],
      peers: {},
    });
    return [
      benchRow(row("p50_ms", quantile(tookMs, 0.5))),
      benchRow(row("p90_ms", quantile(tookMs, 0.9))),
      benchRow({ ...row("p99_ms", quantile(tookMs, 0.99)), budget: 20 }),
      benchRow(row("undisturbed_p99_ms", quantile(undisturbedMs, 0.99))),
      benchRow(row("undisturbed_percent", (100 * undisturbedMs.length) / tookMs.length)),
    ];
  } finally {
    for (const watcher of watchers) await watcher.stop();
    await cluster.dispose();
  }
}

/** Returns the field `steal` of proc_stat(5). */
function stolenTicks(): number {
  return Number(readFileSync("/proc/stat", "utf8").split(/\s+/)[8]);
}
