/**
 * Keys and health over HTTP beside etcd's JSON gateway and, where there is a program of it, Consul: each server on core 0, the
 * load on core 1, in turns. Every server answers a PUT when it is on disk. Sixteen connections, or one where the time of a
 * single caller counts. `health` is the answer that load balancers poll: ten healthy instances of a service.
 */
import type { LoadSpec } from "./http-load.ts";
import { type KvServer, type Loaded, loaded, withAllKvServers } from "./kv-servers.ts";
import { type BenchResult, type BenchRow, benchRow, machine } from "./result.ts";

export interface KvBenchOptions {
  readonly rounds?: number;
  readonly roundSeconds?: number;
}

type Request = Pick<LoadSpec, "method" | "path" | "body">;

const keys = 1000;
const many = 16;
const one = 1;

const instances = 10;

type Work = "get" | "put" | "health";
type Figures = Readonly<Record<KvServer["name"], Loaded[]>>;

const requests: Readonly<Record<Work, Readonly<Partial<Record<KvServer["name"], Request>>>>> = {
  get: {
    heddle: { method: "GET", path: "/v1/kv/{key}" },
    consul: { method: "GET", path: "/v1/kv/{key}" },
    etcd: { method: "POST", path: "/v3/kv/range", body: '{"key":"{key64}"}' },
  },
  put: {
    heddle: { method: "PUT", path: "/v1/kv/{key}", body: "{value}" },
    consul: { method: "PUT", path: "/v1/kv/{key}", body: "{value}" },
    etcd: { method: "POST", path: "/v3/kv/put", body: '{"key":"{key64}","value":"{value64}"}' },
  },
  health: {
    heddle: { method: "GET", path: "/v1/health/service/bench?passing" },
    consul: { method: "GET", path: "/v1/health/service/bench?passing" },
  },
};

/** Heddle ÷ peer, at least. */
const budgets: Readonly<Record<Work, Readonly<Partial<Record<KvServer["name"], number>>>>> = {
  get: { etcd: 3, consul: 1.5 },
  put: { etcd: 1 },
  health: { consul: 1.5 },
};

export function measureKv({ rounds = 5, roundSeconds = 2 }: KvBenchOptions = {}): Promise<BenchResult> {
  return withAllKvServers(async (servers) => {
    const rows: BenchRow[] = [];
    for (const { name, port } of servers) if (requests.health[name]) await registerInstances(port);
    for (const [work, connections] of [
      ["put", many],
      ["put", one],
      ["get", many],
      ["get", one],
      ["health", many],
    ] as const) {
      const figures: Figures = { heddle: [], etcd: [], consul: [] };
      for (let round = -1; round < rounds; round++) {
        for (const server of servers) {
          const request = requests[work][server.name];
          if (request === undefined) continue;
          const figure = await loaded(server, { ...request, connections, seconds: roundSeconds, keys });
          // The first round warms up, and writes the keys that are read later.
          if (round >= 0) figures[server.name].push(figure);
        }
      }
      rows.push(...rowsOf(work, connections, figures));
    }
    return { bench: "kv", machine: machine(), rows };
  });
}

async function registerInstances(port: number): Promise<void> {
  for (let i = 0; i < instances; i++) {
    const Service = { ID: `bench-${i}`, Service: "bench", Port: 8000 + i };
    const Check = { Name: "up", Status: "passing", ServiceID: Service.ID };
    const body = JSON.stringify({ Node: `outside-${i}`, Address: `192.0.2.${i + 1}`, Service, Check });
    const answer = await fetch(`http://127.0.0.1:${port}/v1/catalog/register`, { method: "PUT", body });
    if (!answer.ok) throw new Error(`register at port ${port}: ${answer.status} ${await answer.text()}`);
  }
}

/** Where budgets differ by peer, each peer has a row of its own. */
function rowsOf(work: Work, connections: number, figures: Figures): BenchRow[] {
  const peers = (["etcd", "consul"] as const).filter((peer) => figures[peer].length > 0);
  const row = (metric: string, field: keyof Loaded, budget: Partial<Parameters<typeof benchRow>[0]> = {}) =>
    benchRow({
      metric: `${work}_${connections}_${metric}`,
      heddle: figures.heddle.map((figure) => figure[field]),
      peers: Object.fromEntries(peers.map((peer) => [peer, figures[peer].map((figure) => figure[field])])),
      ...budget,
    });
  if (connections === one) return [row("p50_ms", "p50Ms"), row("p99_ms", "p99Ms")];
  const rates = peers.map((peer) => {
    const budget = budgets[work][peer];
    return row(peer === "etcd" ? "per_second" : `per_second_beside_${peer}`, "perSecond", {
      peers: { [peer]: figures[peer].map(({ perSecond }) => perSecond) },
      ...(budget !== undefined && { budget, bound: "at least" as const }),
    });
  });
  // A server that is not busy all the time waits for the load generator, and could reach a higher rate.
  return [...rates, row("cpu_us", "cpuMicros"), row("busy_share", "busyShare"), row("p99_ms", "p99Ms")];
}
