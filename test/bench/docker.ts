/**
 * 200 container starts and stops on each network driver of one engine, in alternation. The driver's part of
 * them is `docker network connect` and `disconnect` of a running container, measured 50 times each, because
 * the rest of a start is the same for all and many times larger.
 *
 * `overlay` is Docker's own multi-host driver; it needs swarm mode, so the engine is a swarm of one.
 *
 * The part `growth` measures the agent's CPU time beside ten times the stopped containers, as host-growth.ts does.
 */
import { Agent, request } from "node:http";
import { DockerFabric } from "../lab/docker-fabric.ts";
import { image } from "../lab/engine.ts";
import { cpuMsPerChange, hostSizes, tenfoldRow } from "./host-growth.ts";
import { chosenNames, chosenRounds, type OwnOptions } from "./options.ts";
import { type BenchResult, type BenchRow, benchRow, machine } from "./result.ts";

/** Rounds that are not counted. */
const warmupRounds = 5;
const drivers = ["heddle", "bridge", "overlay"] as const;
type Driver = (typeof drivers)[number];
type Times = Record<Driver, number[]>;

/** `rounds` starts and stops of each driver, and a quarter as many connections and disconnections. */
export async function measureDocker(options: OwnOptions): Promise<BenchResult> {
  const rows: BenchRow[] = [];
  for (const part of chosenNames(options, "parts", ["times", "growth"])) {
    const lab = new DockerFabric(1);
    try {
      await lab.start();
      rows.push(
        ...(await (part === "times" ? measureTimes(lab, chosenRounds(options, 200)) : measureGrowth(lab))),
      );
    } finally {
      await lab.dispose();
    }
  }
  return { bench: "docker", machine: machine(), rows };
}

/** The stopped containers are first in another network, and then in that of the restarting container. */
async function measureGrowth(lab: DockerFabric): Promise<BenchRow[]> {
  const host = lab.host(0);
  const { pid } = lab.fabric.agent(host);
  const api = engineApi(lab.engine(host).socketPath);
  for (const name of ["app", "jobs"])
    lab.docker(host, "network", "create", "-d", "heddle", "--ipam-driver", "heddle", name);
  const app = await api.create("app", "app");
  await api.start(app);
  const restart = () => api.stop(app).then(() => api.start(app));
  const runOnBridge = async () => {
    const id = await api.create("plain", "bridge");
    await api.start(id);
    await api.remove(id);
  };
  const rows: BenchRow[] = [];
  for (const network of ["jobs", "app"]) {
    const costs = [];
    let count = 0;
    for (const size of hostSizes) {
      while (count < size) await api.create(`${network}-${count++}`, network);
      const plain = network === "jobs" ? await cpuMsPerChange(pid, runOnBridge) : [];
      costs.push({ plain, restart: await cpuMsPerChange(pid, restart) });
    }
    const [small, large] = costs;
    if (!small || !large) continue;
    if (network === "jobs") rows.push(tenfoldRow("run_on_bridge_beside_stopped", small.plain, large.plain));
    rows.push(
      tenfoldRow(
        `restart_beside_stopped${network === "app" ? "_of_its_network" : ""}`,
        small.restart,
        large.restart,
      ),
    );
  }
  return rows;
}

async function measureTimes(lab: DockerFabric, rounds: number): Promise<BenchRow[]> {
  const host = lab.host(0);
  const create = (...args: readonly string[]) => lab.docker(host, "network", "create", ...args);
  lab.docker(host, "swarm", "init", "--advertise-addr", host.address);
  create("-d", "heddle", "--ipam-driver", "heddle", "--subnet", "10.90.0.0/16", "heddle");
  create("-d", "bridge", "--subnet", "10.91.0.0/16", "own-bridge");
  create("-d", "overlay", "--attachable", "--subnet", "10.92.0.0/16", "own-overlay");
  const names: Record<Driver, string> = { heddle: "heddle", bridge: "own-bridge", overlay: "own-overlay" };
  const api = engineApi(lab.engine(host).socketPath);

  const connect = times();
  const disconnect = times();
  const start = times();
  const stop = times();
  const idle = await api.create("idle", "bridge");
  await api.start(idle);
  for (let round = 0; round < warmupRounds + rounds / 4; round++) {
    for (const driver of drivers) {
      connect[driver].push(await timed(() => api.connect(names[driver], idle)));
      disconnect[driver].push(await timed(() => api.disconnect(names[driver], idle)));
    }
  }
  for (let round = 0; round < warmupRounds + rounds; round++) {
    for (const driver of drivers) {
      const id = await api.create(`c${round}${driver}`, names[driver]);
      start[driver].push(await timed(() => api.start(id)));
      stop[driver].push(await timed(() => api.stop(id)));
      await api.remove(id);
    }
  }
  const metric = (name: string, all: Times) => {
    const counted = (driver: Driver) => all[driver].slice(warmupRounds);
    const peers = { bridge: counted("bridge"), overlay: counted("overlay") };
    return benchRow({ metric: name, heddle: counted("heddle"), peers });
  };
  return [
    metric("connect_ms", connect),
    metric("disconnect_ms", disconnect),
    metric("start_ms", start),
    metric("stop_ms", stop),
  ];
}

function times(): Times {
  return { heddle: [], bridge: [], overlay: [] };
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

/** Calls the engine's API directly, because the CLI costs more than the measured operation. */
function engineApi(socketPath: string) {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const post = (path: string, body: object = {}) => call("POST", path, body);
  const call = (method: string, path: string, body: object): Promise<string> =>
    new Promise((resolve, reject) => {
      const text = JSON.stringify(body);
      const headers = {
        "content-type": "application/json",
        "content-length": Buffer.byteLength(text),
        host: "docker",
      };
      const sent = request({ socketPath, path: `/v1.41${path}`, method, headers, agent }, (response) => {
        let answer = "";
        response.on("data", (data: Buffer) => {
          answer += data.toString();
        });
        response.on("end", () => {
          if ((response.statusCode ?? 500) < 400) resolve(answer);
          else reject(new Error(`${method} ${path}: ${response.statusCode} ${answer}`));
        });
      });
      sent.on("error", reject);
      sent.end(text);
    });
  return {
    create: async (name: string, network: string) => {
      const config = { Image: image, Cmd: ["/bin/sleep", "100000"], HostConfig: { NetworkMode: network } };
      return (JSON.parse(await post(`/containers/create?name=${name}`, config)) as { Id: string }).Id;
    },
    start: (id: string) => post(`/containers/${id}/start`),
    stop: (id: string) => post(`/containers/${id}/stop?t=0`),
    remove: (id: string) => call("DELETE", `/containers/${id}?force=1`, {}),
    connect: (network: string, id: string) => post(`/networks/${network}/connect`, { Container: id }),
    disconnect: (network: string, id: string) => post(`/networks/${network}/disconnect`, { Container: id }),
  };
}
