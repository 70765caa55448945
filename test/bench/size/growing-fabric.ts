/** Fabrics of one server and many agents that grow between measurements. Each has a lab of its own. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ApiClient } from "../../../api/index.ts";
import type { PathsDetails } from "../../../features/index.ts";
import { CniRuntime } from "../../lab/cni-runtime.ts";
import { type Background, waitFor } from "../../lab/command.ts";
import { Fabric } from "../../lab/fabric.ts";
import type { Host } from "../../lab/host.ts";
import { Lab } from "../../lab/lab.ts";
import { askApi } from "../../lab/local-api.ts";

export interface BenchNode {
  readonly host: Host;
  readonly agent: Background;
}

/** Nodes that start at the same time. With more, two cores would miss the timeouts of a join. */
const groupSize = 5;
/** By default, Linux allows 1,024 neighbours in all namespaces together, so a subnet has at most this many hosts. */
const subnetHostsMax = 10;
const waitMs = 180_000;

export abstract class GrowingFabric {
  protected readonly lab = new Lab();
  /** The living nodes. The first one also has the server. */
  readonly nodes: BenchNode[] = [];

  /** Adds nodes to two subnets in turn, and resolves when the fabric has `size` working ones. */
  async grow(size: number): Promise<void> {
    while (this.nodes.length < size) {
      const from = this.nodes.length;
      const hosts = Array.from({ length: from === 0 ? 1 : Math.min(groupSize, size - from) }, (_, i) => {
        const at = from + i;
        return this.lab.addHost(`n${at + 1}`, 1 + (at % 2) + 2 * Math.floor(at / (2 * subnetHostsMax)));
      });
      this.nodes.push(
        ...(await Promise.all(hosts.map(async (host) => ({ host, agent: await this.start(host) })))),
      );
    }
    await waitFor(`${size} working nodes`, () => this.isComplete(), waitMs);
  }

  /** Switches the newest nodes off, without a goodbye. */
  async lose(count: number): Promise<void> {
    for (const { host, agent } of this.nodes.splice(-count)) {
      this.lab.cable(host, false);
      await agent.killHard();
    }
  }

  dispose(): Promise<void> {
    return this.lab.dispose();
  }

  protected abstract start(host: Host): Promise<Background>;
  protected abstract isComplete(): boolean | Promise<boolean>;
}

/** Each node has one idle container with both address families. */
export class GrowingHeddle extends GrowingFabric {
  readonly #backend: "auto" | "wireguard";
  #fabric: Fabric | undefined;

  constructor(backend: "auto" | "wireguard") {
    super();
    this.#backend = backend;
  }

  protected async start(host: Host): Promise<Background> {
    const isFirst = !this.#fabric;
    this.#fabric ??= new Fabric(host);
    if (isFirst) await this.#fabric.startServer();
    const agent = await this.#fabric.startAgent(host, "--no-docker", "--wireguard-go");
    const pools = [{ cidr: "10.90.0.0/16" }, { cidr: "fd90::/64" }];
    if (isFirst)
      await waitFor("the network", () =>
        askApi(host, "networks", { body: { name: "idle", pools, backend: this.#backend } }),
      );
    const { binDir, confDir, enter } = host;
    await host.runAsync(
      host.heddle("cni", "install", "--network", "idle", "--bin-dir", binDir, "--conf-dir", confDir),
    );
    const runtime = new CniRuntime({ binDirs: [binDir], conf: confDir, enter });
    const { attachment } = host.addContainer("c");
    await waitFor(`a container on ${host.name}`, () => runtime.add(attachment), waitMs);
    return agent;
  }

  protected isComplete(): boolean {
    return this.nodes.every(({ host }) => {
      const row = this.#fabric?.component(host, "paths");
      const { probed = 0 } = (row?.details ?? {}) as Partial<PathsDetails>;
      return row?.state === "ok" && probed >= 2 * (this.nodes.length - 1);
    });
  }
}

/** Consul with its defaults and encrypted gossip. It connects no containers. */
export class GrowingConsul extends GrowingFabric {
  readonly #program: string;
  readonly #encrypt = randomBytes(32).toString("base64");

  constructor(program: string) {
    super();
    this.#program = program;
  }

  protected async start(host: Host): Promise<Background> {
    const server = this.nodes[0]?.host;
    const config = {
      node_name: host.name,
      bind_addr: host.address,
      data_dir: host.dataDir,
      ...(server
        ? { retry_join: [server.address], retry_interval: "1s" }
        : { server: true, bootstrap_expect: 1 }),
      addresses: { http: `unix://${socketOf(host)}` },
      encrypt: this.#encrypt,
      disable_update_check: true,
      log_level: "ERROR",
    };
    const file = join(host.confDir, "consul.json");
    writeFileSync(file, JSON.stringify(config));
    return host.start([this.#program, "agent", "-config-file", file]);
  }

  protected async isComplete(): Promise<boolean> {
    const [server] = this.nodes;
    if (!server) return false;
    const api = new ApiClient({ kind: "unix", path: socketOf(server.host) });
    return (
      (await api.json<readonly unknown[]>("GET", "/v1/health/state/passing")).length === this.nodes.length
    );
  }
}

function socketOf(host: Host): string {
  return join(host.runDir, "http.sock");
}
