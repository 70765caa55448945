/**
 * KV GET at a server over etcd, where the store confirms default reads. The server runs on core 0 with etcd, and the load
 * on core 1. CPU time is the server's and etcd's.
 */
import { cpuSeconds, type Loaded, loaded, withServerOverEtcd } from "./kv-servers.ts";
import { type BenchResult, type BenchRow, benchRow, machine } from "./result.ts";

const keys = 1000;
const rounds = 5;
const seconds = 1;
const reads = [
  { name: "get", query: "", connections: 1 },
  { name: "get", query: "", connections: 16 },
  { name: "get", query: "", connections: 256 },
  { name: "consistent", query: "?consistent", connections: 16 },
  { name: "stale", query: "?stale", connections: 16 },
] as const;

export function measureKvOverEtcd(): Promise<BenchResult> {
  return withServerOverEtcd(async (etcd, server) => {
    await fill(server.port);
    const rows: BenchRow[] = [];
    for (const { name, query, connections } of reads) {
      const figures: Loaded[] = [];
      // The first round warms up.
      for (let round = -1; round < rounds; round++) {
        const etcdSeconds = cpuSeconds(etcd.process.pid);
        const figure = await loaded(server, {
          method: "GET",
          path: `/v1/kv/{key}${query}`,
          connections,
          seconds,
          keys,
        });
        const etcdMicros = ((cpuSeconds(etcd.process.pid) - etcdSeconds) / figure.requests) * 1e6;
        if (round >= 0) figures.push({ ...figure, cpuMicros: figure.cpuMicros + etcdMicros });
      }
      const row = (metric: string, field: keyof Loaded) =>
        benchRow({
          metric: `etcd_${name}_${connections}_${metric}`,
          heddle: figures.map((figure) => figure[field]),
          peers: {},
        });
      rows.push(row("per_second", "perSecond"), row("cpu_us", "cpuMicros"), row("p50_ms", "p50Ms"));
    }
    return { bench: "kv", machine: machine(), rows };
  });
}

async function fill(port: number): Promise<void> {
  for (let key = 0; key < keys; key++)
    await fetch(`http://127.0.0.1:${port}/v1/kv/bench/${key}`, { method: "PUT", body: "x".repeat(100) });
}
