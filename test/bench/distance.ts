/**
 * Requests in round trips, beside Consul on the same links: three servers at three sites, and two agents at a fourth, with TLS
 * and ACLs. One agent is held to the leader, and the other to a follower (servers/places.ts).
 *
 * A figure is the median time divided by the round trip. It is rounded down to a half, so that CPU time decides no budget.
 * A whole run takes about four minutes.
 */
import { randomUUID } from "node:crypto";
import { ApiClient } from "../../api/index.ts";
import { CniRuntime } from "../lab/cni-runtime.ts";
import { waitFor } from "../lab/command.ts";
import { DistantLab, sites } from "../lab/distant-lab.ts";
import { GrownFabric } from "../lab/grown-fabric.ts";
import type { Host } from "../lab/host.ts";
import { consulProgram } from "./consul-agent.ts";
import { type BenchResult, type BenchRow, benchRow, machine, median } from "./result.ts";
import { startConsul } from "./servers/consul-fabric.ts";
import type { BenchFabric, FabricHosts } from "./servers/fabric.ts";
import { startHeddle } from "./servers/heddle-fabric.ts";
import { holdAgents, type Place, places } from "./servers/places.ts";

interface Client {
  readonly fabric: BenchFabric;
  readonly host: Host;
  ask(method: "GET" | "PUT", path: string, body?: unknown): Promise<string>;
}

/** Prepares one request, and returns the part that is timed. */
type Work = (client: Client) => Promise<() => Promise<unknown>>;

const serviceAddress = "192.0.2.100";
const concurrentWrites = 20;
let containers = 0;

const request =
  (method: "GET" | "PUT", path: string, body?: () => unknown): Work =>
  async ({ ask }) =>
  () =>
    ask(method, path, body?.());

const works: Readonly<Record<string, Work>> = {
  async first_lookup(client) {
    const name = await registerInCatalog(client);
    return () => lookUp(client.host, name);
  },
  async repeated_lookup({ host }) {
    await lookUp(host, "known");
    return () => lookUp(host, "known");
  },
  stale_read: request("GET", "kv/bench/0?stale"),
  default_read: async (client) =>
    request("GET", `kv/bench/0${client.fabric.name === "consul" ? "?consistent" : ""}`)(client),
  write: request("PUT", "kv/bench/0", randomUUID),
  [`${concurrentWrites}_writes_of_one_key`]:
    async ({ ask }: Client) =>
    () =>
      Promise.all(Array.from({ length: concurrentWrites }, () => ask("PUT", "kv/bench/0", randomUUID()))),
  session: request("PUT", "session/create", () => ({})),
  session_with_ttl: request("PUT", "session/create", () => ({ TTL: "10m" })),
  /** Consul connects no containers, so its share of a start is the registration of the service. */
  async container_start({ fabric, host, ask }) {
    const container = fabric.name === "heddle" ? host.addContainer(`c${containers++}`) : undefined;
    const runtime =
      container && new CniRuntime({ binDirs: [host.binDir], conf: host.confDir, enter: host.enter });
    return async () => {
      if (container) await runtime?.add(container.attachment);
      await ask("PUT", "agent/service/register", { ID: randomUUID(), Name: "app", Port: 80 });
    };
  },
};

export async function measureDistance({
  rounds = "7",
  "round-trip-ms": distance = "200",
}: Readonly<Record<string, string | undefined>>): Promise<BenchResult> {
  const roundTripMs = Number(distance);
  if (!(roundTripMs > 0)) throw new Error(`--round-trip-ms ${distance}: use a positive number`);
  const lab = new DistantLab({ roundTripMs: 0 });
  const grown = new GrownFabric();
  const hostsOf = (prefix: string): FabricHosts => {
    const add = (name: string, site: number) => lab.addHost(`${prefix}${name}`, site);
    return {
      servers: [add("s1", sites.hosting), add("s2", sites.hosting2), add("s3", sites.hosting3)],
      agents: [add("a1", sites.cloud), add("a2", sites.cloud)],
    };
  };
  try {
    const fabrics = [await startHeddle(grown, hostsOf("h"))];
    if (consulProgram) fabrics.push(await startConsul(consulProgram, hostsOf("c")));
    for (const fabric of fabrics) await prepare(fabric);
    lab.setDistance({ roundTripMs, jitterMs: 0 });
    const times = await timeAll(fabrics, Number(rounds));
    const roundTrips = (figure: string) =>
      Math.floor((2 * median(times.get(figure) ?? [])) / roundTripMs) / 2;
    const rows = Object.keys(works).flatMap((work) =>
      places.map((place) => rowOf(work, place, fabrics, roundTrips)),
    );
    return { bench: "distance", machine: machine(), rows };
  } finally {
    await grown.dispose();
    await lab.dispose();
  }
}

function clientOf(fabric: BenchFabric, { agent }: Place): Client {
  const api = new ApiClient({ kind: "unix", path: fabric.sockets[agent] }, { token: fabric.token });
  const ask: Client["ask"] = async (method, path, body) => {
    const response = await api.send(
      method,
      `/v1/${path}`,
      body === undefined ? undefined : JSON.stringify(body),
    );
    return Buffer.from(response.body).toString();
  };
  return { fabric, host: fabric.agents[agent], ask };
}

async function prepare(fabric: BenchFabric): Promise<void> {
  const client = clientOf(fabric, places[0]);
  await client.ask("PUT", "kv/bench/0", 0);
  await registerInCatalog(client, "known");
  if (fabric.name !== "heddle") return;
  for (const host of fabric.agents)
    host.run(host.heddle("cni", "install", "--bin-dir", host.binDir, "--conf-dir", host.confDir));
}

/** Returns the times by `figureOf`. The fabrics take turns, and the first round does not count. */
async function timeAll(fabrics: readonly BenchFabric[], rounds: number): Promise<Map<string, number[]>> {
  const times = new Map<string, number[]>();
  for (const [name, work] of Object.entries(works)) {
    for (const fabric of fabrics) await holdAgents(fabric);
    for (const place of places)
      for (let round = 0; round <= rounds; round++)
        for (const fabric of fabrics) {
          const tookMs = await time(work, clientOf(fabric, place)).catch(async (error: unknown) => {
            if (fabric.name === "heddle") throw error;
            // Consul's agent tries another server every few minutes. The hold refuses that, and some requests fail.
            await holdAgents(fabric);
            return time(work, clientOf(fabric, place));
          });
          const figure = figureOf(name, place, fabric);
          if (round > 0) times.set(figure, [...(times.get(figure) ?? []), tookMs]);
        }
  }
  for (const [figure, values] of times)
    process.stderr.write(`${figure}, ms: ${values.map(Math.round).join(" ")}\n`);
  return times;
}

async function time(work: Work, client: Client): Promise<number> {
  const timed = await work(client);
  const startMs = performance.now();
  await timed();
  return performance.now() - startMs;
}

function figureOf(work: string, place: Place, fabric: BenchFabric): string {
  return `${work} at the ${place.name}, ${fabric.name}`;
}

function rowOf(
  work: string,
  place: Place,
  fabrics: readonly BenchFabric[],
  roundTrips: (figure: string) => number,
): BenchRow {
  const [ours = Number.NaN, theirs] = fabrics.map((fabric) => roundTrips(figureOf(work, place, fabric)));
  const peer = work === "default_read" ? "consul_consistent" : "consul";
  return benchRow({
    metric: `${work}_at_${place.name}_round_trips`,
    heddle: [ours],
    peers: theirs === undefined ? {} : { [peer]: [theirs] },
    ...(theirs !== undefined && { budget: 1 }),
  });
}

/** Registers a service on another node, so that no agent can answer from its own records. Returns its name. */
async function registerInCatalog({ fabric }: Client, name = `new-${randomUUID()}`): Promise<string> {
  const service = { Node: "bench-outside", Address: serviceAddress, Service: { Service: name, Port: 80 } };
  const { ask } = clientOf(fabric, places[0]);
  await ask("PUT", "catalog/register", service);
  // A follower learns of a write later than the leader.
  const atFollower = () => clientOf(fabric, places[1]).ask("GET", `catalog/service/${name}?stale`);
  await waitFor(`the follower to have ${name}`, async () => (await atFollower()).includes(name));
  return name;
}

async function lookUp(host: Host, service: string): Promise<void> {
  const { stdout } = await host.runAsync([
    "dig",
    "+short",
    "@127.0.0.1",
    "-p",
    "8600",
    `${service}.service.consul`,
  ]);
  if (!stdout.includes(serviceAddress))
    throw new Error(`${host.name} has no address of ${service}: ${stdout}`);
}
