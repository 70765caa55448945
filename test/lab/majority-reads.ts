/** Clients, packet faults and the verdict for the tests of reads that a majority of the servers confirms. */
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { ApiClient, type ClientResponse } from "../../api/index.ts";
import { messageOf } from "../../base/errors/index.ts";
import { Keys, Tally } from "../chaos/lab/keys.ts";
import { judge } from "../chaos/linearizable.ts";
import { objectionOfPorcupine } from "../chaos/porcupine.ts";
import { seeded } from "../fuzz/mutate.ts";
import { waitFor } from "./command.ts";
import type { Host } from "./host.ts";
import type { ProductionCluster } from "./production-fabric.ts";

const kinds = ["get", "get", "get", "get", "watch", "put", "cas"] as const;
const registersInUse = 2;
/** The reads that each client makes in one step of a test. */
const readsPerStep = 20;
let histories = 0;

/** A client of a host's API socket, which counts its reads and keeps its failures. */
export class HostClient extends ApiClient {
  readonly failures: string[] = [];
  reads = 0;

  constructor({ fabric }: ProductionCluster, host: Host) {
    super({ kind: "unix", path: join(host.runDir, "api.sock") }, { token: fabric.adminToken });
  }

  override async exchange(...request: Parameters<ApiClient["exchange"]>): Promise<ClientResponse> {
    const [method, path] = request;
    const response = await super.exchange(...request).catch((error: unknown) => {
      this.failures.push(`${method} ${path}: ${messageOf(error)}`);
      throw error;
    });
    if (response.status !== 200 && response.status !== 404)
      this.failures.push(`${method} ${path}: ${response.status} ${response.body}`);
    else if (method === "GET") this.reads++;
    return response;
  }

  /** Returns the value of the first line of Prometheus' format that matches. */
  async metric(name: RegExp): Promise<number> {
    const { body } = await this.send("GET", "/v1/agent/metrics?format=prometheus");
    const lines = body.toString().split("\n");
    return Number(
      lines
        .find((line) => !line.startsWith("#") && name.test(line))
        ?.split(" ")
        .at(-1),
    );
  }
}

/** Waits until the metric `heddle.etcd.reads-by-majority` has the value at all of these servers. */
export async function untilByMajority(
  cluster: ProductionCluster,
  value: 0 | 1,
  servers = cluster.fabric.servers,
) {
  await waitFor(`heddle.etcd.reads-by-majority to be ${value}`, () => isByMajority(cluster, value, servers));
}

async function isByMajority(cluster: ProductionCluster, value: 0 | 1, servers: readonly Host[]) {
  const values = servers.map((host) =>
    new HostClient(cluster, host).metric(/^heddle_etcd_reads_by_majority/),
  );
  return (await Promise.all(values)).every((each) => each === value);
}

/** Returns registers that no other test has used. */
export function newKeys(registers = registersInUse): Keys {
  return new Keys(new Tally(), registers, { kinds, prefix: `history${++histories}/` });
}

export function expectLinearizable({ registers, twoOfOneIndex }: Keys): void {
  const objection = objectionOfPorcupine(registers);
  for (const { key, history } of registers) expect(judge(history), key).toEqual({ kind: "linearizable" });
  expect(twoOfOneIndex).toEqual([]);
  expect(objection).toBeUndefined();
}

/** One paced client on each host, until `check` or the end of the test. */
export class Traffic {
  readonly keys = newKeys();
  readonly #cluster: ProductionCluster;
  readonly #clients: ReadonlyMap<Host, HostClient>;
  readonly #running: Promise<unknown>;

  constructor(cluster: ProductionCluster, hosts = cluster.hosts) {
    this.#cluster = cluster;
    this.#clients = new Map(hosts.map((host) => [host, new HostClient(cluster, host)]));
    const clients = [...this.#clients.values()];
    this.#running = Promise.all(clients.map((client, seed) => this.keys.client(client, seeded(seed + 1))));
    onTestFinished(() => this.#end());
  }

  /** Waits until each of the hosts has answered further reads. */
  async flows(hosts: readonly Host[] = [...this.#clients.keys()]): Promise<void> {
    const reads = (host: Host) => this.#clients.get(host)?.reads ?? 0;
    const goals = hosts.map((host) => [host, reads(host) + readsPerStep] as const);
    await waitFor("further reads", () => goals.every(([host, goal]) => reads(host) >= goal));
  }

  /** Waits until all hosts have answered further reads, before and after which the majority was formed. */
  async flowsByMajority(): Promise<void> {
    const cluster = this.#cluster;
    await waitFor("reads that the majority confirms", async () => {
      await untilByMajority(cluster, 1);
      await this.flows();
      return isByMajority(cluster, 1, cluster.fabric.servers);
    });
  }

  failuresAt(hosts: readonly Host[]): string[] {
    return hosts.flatMap(
      (host) => this.#clients.get(host)?.failures.map((each) => `${host.name}: ${each}`) ?? [],
    );
  }

  async check(): Promise<void> {
    await this.#end();
    expectLinearizable(this.keys);
  }

  async #end(): Promise<void> {
    this.keys.end();
    await this.#running;
  }
}

/** Makes each host drop the incoming packets that match its nftables expressions. Returns a function that ends this. */
export async function dropInput(
  rules: readonly (readonly [host: Host, ...matches: string[]])[],
): Promise<() => Promise<void>> {
  const nft = async (host: Host, script: string) =>
    expect(await host.runAsync(["nft", script])).toMatchObject({ status: 0, stderr: "" });
  const table = "table inet fault";
  const end = async () =>
    void (await Promise.all(rules.map(([host]) => nft(host, `add ${table}; delete ${table}`))));
  onTestFinished(end);
  await Promise.all(
    rules.map(([host, ...matches]) => {
      const drops = matches.map((match) => `${match} drop;`).join(" ");
      return nft(host, `${table} { chain input { type filter hook input priority -300; ${drops} }; }`);
    }),
  );
  return end;
}
