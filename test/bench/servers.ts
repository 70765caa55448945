/**
 * The set-up that users run, beside Consul's: three servers and two agents with TLS and ACLs, each on a host of its own in
 * one lab. The client asks its local agent. Both fabrics run all the time, and take turns under load. Nothing is pinned to a
 * core, so on a small machine a rate follows the CPU time of all processes together.
 *
 * Each round runs once at an agent of the leader and once at an agent of a follower (servers/places.ts). A whole run takes
 * about ten minutes.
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
import { measureContainers } from "./servers/containers.ts";
import { type BenchFabric, type FabricHosts, httpPort } from "./servers/fabric.ts";
import { startHeddle } from "./servers/heddle-fabric.ts";
import { measureIdle } from "./servers/idle.ts";
import { holdAgents, type Place, places } from "./servers/places.ts";
import type { WatchersSpec } from "./watchers.ts";

interface Times {
  readonly requests: number;
  /** Only for work that sends requests as fast as it can. */
  readonly perSecond?: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

type Run = (fabric: BenchFabric, place: Place) => Promise<Times>;

interface Work {
  /** The ratio of speed that Heddle should reach. */
  readonly budget?: number;
  readonly run: Run;
}

const keys = 100;
const instances = 10;
const loadSeconds = 1.5;
const watchers = 1000;
/** Load per agent and kind of request that does not count, under which V8 compiles the paths. */
const warmUpSeconds = 4;

type Request = Pick<LoadSpec, "method" | "path" | "body">;

const load =
  (connections: number, request: Request, seconds = loadSeconds): Run =>
  ({ agents, token }, { agent }) => {
    const spec: LoadSpec = { ...request, connections, keys, seconds, port: httpPort, token };
    return runOn(agents[agent], "http-load.ts", spec);
  };
/** The place is that of the node which sees the change, because Consul's followers learn of it up to 100 ms later. */
const across =
  (work: AcrossSpec["work"]): Run =>
  ({ agents, sockets, token }, { agent, other }) => {
    const spec: AcrossSpec = { work, sockets: [sockets[other], sockets[agent]], token, times: 15 };
    return runOn(agents[agent], "servers/across-nodes.ts", spec);
  };
const get = { method: "GET", path: "/v1/kv/{key}" } as const;
const consistentGet = { ...get, path: `${get.path}?consistent` };
const put = { method: "PUT", path: "/v1/kv/{key}", body: "{value}" } as const;
const health = { method: "GET", path: "/v1/health/service/web?passing" } as const;

const works: Readonly<Record<string, Work>> = {
  get_1: { budget: 1, run: load(1, get) },
  get_16: { budget: 1.5, run: load(16, get) },
  consistent_1: { budget: 1, run: load(1, consistentGet) },
  consistent_16: { budget: 1.5, run: load(16, consistentGet) },
  stale_get_16: { run: load(16, { ...get, path: `${get.path}?stale` }) },
  health_1: { budget: 3, run: load(1, health) },
  health_16: { budget: 4, run: load(16, health) },
  put_1: { budget: 0.45, run: load(1, put) },
  put_16: { budget: 0.85, run: load(16, put) },
  lock: { budget: 0.5, run: across("lock") },
  register: { budget: 1.2, run: across("register") },
  [`wake_${watchers}`]: {
    budget: 1.2,
    async run({ agents, token }, { agent }) {
      const spec: WatchersSpec = {
        port: httpPort,
        protocol: "heddle",
        watchers,
        rounds: 2,
        unrelatedWrites: 0,
        token,
      };
      return { ...(await runOn(agents[agent], "watchers.ts", spec)), requests: watchers * spec.rounds };
    },
  },
};

const slowDiskWorks: Readonly<Record<string, Work>> = {
  slow_disk_put_1: { budget: 1.5, run: load(1, put) },
  slow_disk_put_16: { run: load(16, put) },
};
const flushes = "fsync,fdatasync";
/** Adds 10 ms to each flush of a program and its children. The program keeps its pid, and no other system call stops. */
const onSlowDisk =
  `strace -Dqqf --seccomp-bpf -o /dev/null -e trace=${flushes} -e inject=${flushes}:delay_enter=10ms`.split(
    " ",
  );

/** `part` has names of parts, separated by commas. */
export async function measureServers({
  rounds = "3",
  part,
}: Readonly<Record<string, string | undefined>>): Promise<BenchResult> {
  const names = ["idle", "containers", ...Object.keys(works), ...Object.keys(slowDiskWorks)];
  // Containers would add their checks to every later figure, so they are measured on request.
  const chosen = part?.split(",") ?? names.filter((name) => name !== "containers");
  const unknown = chosen.find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw new Error(`--part: there is no part "${unknown}"; use ${names.join(", ")}`);
  const slow = chosen.filter((name) => name in slowDiskWorks);
  const usual = chosen.filter((name) => !slow.includes(name));
  const rows = [
    ...(await measure(usual, [], Number(rounds))),
    ...(await measure(slow, onSlowDisk, Number(rounds))),
  ];
  return { bench: "servers", machine: machine(), rows };
}

/** Starts both fabrics, whose servers run with the prefix. */
async function measure(
  chosen: readonly string[],
  prefix: readonly string[],
  rounds: number,
): Promise<BenchRow[]> {
  if (chosen.length === 0) return [];
  const lab = new Lab();
  const grown = new GrownFabric();
  grown.prefix = prefix;
  const hostsOf = (prefix: string): FabricHosts => {
    const add = (name: string) => lab.addHost(`${prefix}${name}`, 1);
    return { servers: [add("s1"), add("s2"), add("s3")], agents: [add("a1"), add("a2")] };
  };
  try {
    const fabrics: [BenchFabric, ...BenchFabric[]] = [await startHeddle(grown, hostsOf("h"))];
    if (consulProgram) fabrics.push(await startConsul(consulProgram, hostsOf("c"), prefix));
    for (const fabric of fabrics) fill(fabric);
    // The idle fabric comes before the hold, because idle agents probe all servers.
    const rows = chosen.includes("idle") ? await measureIdle(fabrics) : [];
    if (chosen.includes("containers")) rows.push(...(await measureContainers(fabrics)));
    const loads = Object.entries({ ...works, ...slowDiskWorks }).filter(([name]) => chosen.includes(name));
    if (loads.length > 0) {
      await warmUp(fabrics[0]);
      for (const [name, work] of loads) rows.push(...(await rowsOf(name, work, fabrics, rounds)));
      if (prefix.length === 0) rows.push(...memoryRows(fabrics));
    }
    return rows;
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

async function warmUp(heddle: BenchFabric): Promise<void> {
  await holdAgents(heddle);
  for (const place of places)
    for (const request of [get, put, health]) await load(16, request, warmUpSeconds)(heddle, place);
}

type Sample = Awaited<ReturnType<typeof sample>>;

/** One program and request that takes turns with the others. */
interface Side {
  readonly name: string;
  readonly fabric: BenchFabric;
  readonly run: Run;
  readonly samples: Readonly<Record<Place["name"], Sample[]>>;
}

async function rowsOf(
  name: string,
  { budget, run }: Work,
  fabrics: readonly [BenchFabric, ...BenchFabric[]],
  rounds: number,
): Promise<BenchRow[]> {
  const side = (name: string, fabric: BenchFabric, run: Run): Side => ({
    name,
    fabric,
    run,
    samples: { leader: [], follower: [] },
  });
  const [heddle, consul] = fabrics;
  const ours = side("heddle", heddle, run);
  const peers = consul ? [side("consul", consul, run)] : [];
  await takeTurns(name, [ours, ...peers], rounds);

  const row = (metric: string, values: (side: Side) => readonly number[], more?: Partial<RowSpec>) =>
    benchRow({
      metric: `${name}_${metric}`,
      heddle: values(ours),
      peers: Object.fromEntries(peers.map((peer) => [peer.name, values(peer)])),
      isPaired: true,
      ...more,
    });
  const hasRate = ours.samples.leader.some(({ per_s }) => per_s > 0);
  const speed = hasRate ? "per_s" : "p50_ms";
  const budgetPeer = peers.at(-1)?.name;
  const target: Partial<RowSpec> =
    budget === undefined || budgetPeer === undefined
      ? {}
      : hasRate
        ? { budget, budgetPeer, bound: "at least" }
        : { budget: Number((1 / budget).toFixed(2)), budgetPeer };
  return [
    row(speed, overPlaces(speed), target),
    ...places.map((place) =>
      row(`${speed}_at_${place.name}`, ({ samples }) => samples[place.name].map((each) => each[speed])),
    ),
    ...(["p99_ms", "cpu_us", "agents_cpu_us", "busiest_server_cpu_us", "other_servers_cpu_us"] as const).map(
      (metric) => row(metric, overPlaces(metric)),
    ),
    row("etcd_cpu_us", overPlaces("etcd_cpu_us"), { peers: {} }),
  ];
}

/** Fills the samples of the sides. The first is Heddle's, whose first run at each place does not count. */
async function takeTurns(work: string, sides: readonly [Side, ...Side[]], rounds: number): Promise<void> {
  const [ours] = sides;
  for (const fabric of new Set(sides.map(({ fabric }) => fabric))) await holdAgents(fabric);
  for (const place of places) await ours.run(ours.fabric, place);
  for (let round = 0; round < rounds; round++)
    for (const place of places)
      for (const side of sides) {
        const taken = await sample(side, place).catch(async (error: unknown) => {
          if (side === ours) throw error;
          // Consul's agent tries another server every few minutes. The hold refuses that, and some requests fail.
          await holdAgents(side.fabric);
          return sample(side, place);
        });
        side.samples[place.name].push(taken);
        const figures = Object.entries(taken).map(
          ([name, value]) => `${name} ${Number(value.toPrecision(3))}`,
        );
        process.stderr.write(`${work} at the ${place.name}, ${side.name}: ${figures.join(", ")}\n`);
      }
}

/** Returns one figure per round for an average agent. Rates are averaged as times per request. */
function overPlaces(metric: keyof Sample): (side: Side) => number[] {
  const convert = (value: number) => (metric === "per_s" ? 1 / value : value);
  return ({ samples }) =>
    samples.leader.map((_, round) => {
      const parts = places.map(
        ({ name, share }) => share * convert(samples[name][round]?.[metric] ?? Number.NaN),
      );
      return convert(parts.reduce((sum, part) => sum + part));
    });
}

/** Private memory after the load. A server counts with its etcd. */
function memoryRows(fabrics: readonly BenchFabric[]): BenchRow[] {
  const privateMiB = (pid: number | undefined) => (pid === undefined ? 0 : memoryOf(pid).privateMiB);
  const [ours, theirs] = fabrics.map(({ pids }) => ({
    server: pids.servers.map((pid, at) => privateMiB(pid) + privateMiB(pids.etcd[at])),
    agent: pids.agents.map(privateMiB),
  }));
  return (["server", "agent"] as const).map((role) =>
    benchRow({
      metric: `${role}_private_mib`,
      heddle: ours?.[role] ?? [],
      peers: theirs ? { consul: theirs[role] } : {},
    }),
  );
}

/** Runs the work once. The CPU times are per request, and include what the processes use when they are idle. */
async function sample({ run, fabric }: Side, place: Place) {
  const { agents, servers, etcd } = fabric.pids;
  const before = new Map([...agents, ...servers, ...etcd].map((pid) => [pid, cpuSecondsOf(pid)]));
  const { requests, perSecond = 0, p50Ms, p99Ms } = await run(fabric, place);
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
