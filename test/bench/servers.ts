/**
 * The set-up that users run, beside Consul's: three servers and two agents with TLS and ACLs, each on a host of its own in
 * one lab. The client asks its local agent. Both fabrics run all the time, and take turns under load. Nothing is pinned to a
 * core, so on a small machine a rate follows the CPU time of all processes together.
 */
import { join } from "node:path";
import { GrownFabric } from "../lab/grown-fabric.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { consulProgram } from "./consul-agent.ts";
import { cpuSecondsOf, memoryOf } from "./fanout/processes.ts";
import type { ExplainedLoad, LoadSpec } from "./http-load.ts";
import { type BenchResult, type BenchRow, benchRow, machine, type RowSpec } from "./result.ts";
import type { AcrossSpec } from "./servers/across-nodes.ts";
import { startConsul } from "./servers/consul-fabric.ts";
import { type BenchFabric, type FabricHosts, httpPort } from "./servers/fabric.ts";
import { startHeddle } from "./servers/heddle-fabric.ts";
import type { WatchersSpec } from "./watchers.ts";

interface Times {
  readonly requests: number;
  /** Only for work that sends requests as fast as it can. */
  readonly perSecond?: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

interface Work {
  /** The ratio of speed that Heddle should reach. */
  readonly budget?: number;
  run(fabric: BenchFabric): Promise<Times>;
}

const keys = 100;
const instances = 10;
const loadSeconds = 2;
const watchers = 1000;
/** Load that does not count, under which V8 compiles the paths. A round of each work follows, which does not count either. */
const warmUpSeconds = 12;

const load =
  (connections: number, request: Pick<LoadSpec, "method" | "path" | "body">, seconds = loadSeconds) =>
  (fabric: BenchFabric) => {
    const spec: LoadSpec = {
      ...request,
      connections,
      keys,
      seconds,
      port: httpPort,
      token: fabric.token,
    };
    return runOn(fabric.agents[0], "http-load.ts", spec);
  };
const across =
  (work: AcrossSpec["work"]) =>
  ({ agents: [, second], sockets, token }: BenchFabric) =>
    runOn(second, "servers/across-nodes.ts", {
      work,
      sockets,
      token,
      times: 40,
    } satisfies AcrossSpec);
const get = { method: "GET", path: "/v1/kv/{key}" } as const;
const put = { method: "PUT", path: "/v1/kv/{key}", body: "{value}" } as const;

const works: Readonly<Record<string, Work>> = {
  get_1: { budget: 0.7, run: load(1, get) },
  get_16: { budget: 1.2, run: load(16, get) },
  stale_get_16: { run: load(16, { ...get, path: `${get.path}?stale` }) },
  put_1: { budget: 1, run: load(1, put) },
  put_16: { budget: 1.2, run: load(16, put) },
  health_16: { budget: 1.2, run: load(16, { method: "GET", path: "/v1/health/service/web?passing" }) },
  lock: { budget: 1.2, run: across("lock") },
  register: { budget: 1.2, run: across("register") },
  [`wake_${watchers}`]: {
    budget: 1.2,
    async run({ agents: [client], token }) {
      const spec: WatchersSpec = {
        port: httpPort,
        protocol: "heddle",
        watchers,
        rounds: 3,
        unrelatedWrites: 0,
        token,
      };
      return { ...(await runOn(client, "watchers.ts", spec)), requests: watchers * spec.rounds };
    },
  },
};

export async function measureServers({
  rounds = "3",
  work,
}: Readonly<Record<string, string | undefined>>): Promise<BenchResult> {
  const chosen = (work?.split(",") ?? Object.keys(works)).map((name) => {
    const found = Object.hasOwn(works, name) ? works[name] : undefined;
    if (!found) throw new Error(`--work ${name}: use some of ${Object.keys(works).join(",")}`);
    return { name, ...found };
  });
  const lab = new Lab();
  const grown = new GrownFabric();
  const hostsOf = (prefix: string): FabricHosts => {
    const add = (name: string) => lab.addHost(`${prefix}${name}`, 1);
    return { servers: [add("s1"), add("s2"), add("s3")], agents: [add("a1"), add("a2")] };
  };
  try {
    const fabrics: [BenchFabric, ...BenchFabric[]] = [await startHeddle(grown, hostsOf("h"))];
    if (consulProgram) fabrics.push(await startConsul(consulProgram, hostsOf("c")));
    for (const fabric of fabrics) fill(fabric);
    const [heddle] = fabrics;
    for (const request of [get, put]) await load(16, request, warmUpSeconds)(heddle);
    const rows: BenchRow[] = [];
    for (const each of chosen) rows.push(...(await rowsOf(each, fabrics, Number(rounds))));
    const privateMiB = (pid: number | undefined) => (pid === undefined ? 0 : memoryOf(pid).privateMiB);
    const [ours, theirs] = fabrics.map(({ pids }) => ({
      server: pids.servers.map((pid, at) => privateMiB(pid) + privateMiB(pids.etcd[at])),
      agent: [privateMiB(pids.agents[0])],
    }));
    for (const role of ["server", "agent"] as const)
      rows.push(row(`${role}_private_mib`, ours?.[role], theirs?.[role]));
    return { bench: "servers", machine: machine(), rows };
  } finally {
    await grown.dispose();
    await lab.dispose();
  }
}

/** Writes the keys and the instances that the load reads. */
function fill({ agents: [client], token }: BenchFabric): void {
  const send = (path: string, body: string) =>
    client.run([
      "curl",
      "-fsS",
      "-XPUT",
      "-H",
      `X-Consul-Token: ${token}`,
      "-d",
      body,
      `127.0.0.1:${httpPort}/v1/${path}`,
    ]);
  send(`kv/bench/[0-${keys - 1}]`, "v".repeat(256));
  for (let at = 1; at <= instances; at++)
    send(
      "agent/service/register",
      JSON.stringify({ ID: `web-${at}`, Name: "web", Address: `192.0.2.${at}`, Port: 80 }),
    );
}

async function rowsOf(
  work: Work & { readonly name: string },
  fabrics: readonly BenchFabric[],
  rounds: number,
): Promise<BenchRow[]> {
  const samples = fabrics.map(() => [] as Awaited<ReturnType<typeof sample>>[]);
  for (let round = -1; round < rounds; round++)
    for (const [at, fabric] of fabrics.entries()) {
      const taken = await sample(work, fabric);
      if (round < 0) continue;
      samples[at]?.push(taken);
      const figures = Object.entries(taken).map(([name, value]) => `${name} ${Number(value.toPrecision(3))}`);
      process.stderr.write(`${work.name}, ${fabric.name}: ${figures.join(", ")}\n`);
    }
  const [ours = [], theirs] = samples;
  const { name, budget } = work;
  const of = (metric: keyof (typeof ours)[number], more?: Pick<RowSpec, "budget" | "bound">) =>
    row(
      `${name}_${metric}`,
      ours.map((each) => each[metric]),
      theirs?.map((each) => each[metric]),
      theirs && more,
    );
  const hasRate = ours.some(({ per_s }) => per_s > 0);
  return [
    hasRate
      ? of("per_s", budget === undefined ? {} : { budget, bound: "at least" })
      : of("p50_ms", budget === undefined ? {} : { budget: Number((1 / budget).toFixed(2)) }),
    ...(["p99_ms", "cpu_us", "agents_cpu_us", "busiest_server_cpu_us", "other_servers_cpu_us"] as const).map(
      (metric) => of(metric),
    ),
    benchRow({
      metric: `${name}_etcd_cpu_us`,
      heddle: ours.map(({ etcd_cpu_us }) => etcd_cpu_us),
      peers: {},
    }),
  ];
}

/** Runs the work once. The CPU times are per request, and include what the processes use when they are idle. */
async function sample({ run }: Work, fabric: BenchFabric) {
  const { agents, servers, etcd } = fabric.pids;
  const before = new Map([...agents, ...servers, ...etcd].map((pid) => [pid, cpuSecondsOf(pid)]));
  const { requests, perSecond = 0, p50Ms, p99Ms } = await run(fabric);
  const used = new Map(
    [...before].map(([pid, seconds]) => [pid, ((cpuSecondsOf(pid) - seconds) / requests) * 1e6]),
  );
  const total = (pids: Iterable<number>) => [...pids].reduce((sum, pid) => sum + (used.get(pid) ?? 0), 0);
  const busiest = Math.max(...servers.map((pid) => total([pid])));
  return {
    per_s: perSecond,
    p50_ms: p50Ms,
    p99_ms: p99Ms,
    cpu_us: total(used.keys()),
    agents_cpu_us: total(agents),
    busiest_server_cpu_us: busiest,
    other_servers_cpu_us: total(servers) - busiest,
    etcd_cpu_us: total(etcd),
  };
}

function row(
  metric: string,
  heddle: readonly number[] = [],
  consul?: readonly number[],
  more?: Pick<RowSpec, "budget" | "bound">,
): BenchRow {
  return benchRow({ metric, heddle, peers: consul ? { consul } : {}, ...more });
}

/** Runs a program of this folder on the host. @throws if it fails, or if an answer was an error */
async function runOn(host: Host, program: string, spec: object): Promise<Times> {
  const command = [process.execPath, join(import.meta.dirname, program), JSON.stringify(spec)];
  const { status, stdout, stderr } = await host.runAsync(command, { timeoutMs: 120_000 });
  if (status !== 0) throw new Error(`${program} on ${host.name}: ${stderr}`);
  const result = JSON.parse(stdout) as Times & Partial<ExplainedLoad>;
  if (result.failures)
    throw new Error(
      `${host.name} refused ${result.failures} of ${result.requests} requests: ${result.firstFailure}`,
    );
  return result;
}
