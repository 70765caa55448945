/**
 * One fabric over three clouds (clouds.ts). The server runs on a1, and agents join it at its cloud's public address.
 *
 * | node | public address | relay | NAT of its cloud |
 * | a1   | yes            | no    | keeps ports      |
 * | a2   | no             | no    |                  |
 * | b1   | yes            | yes   | keeps ports      |
 * | b2   | no             | no    |                  |
 * | c1   | yes            | yes   | random ports     |
 * | c2   | no             | no    |                  |
 *
 * Clouds b and c use the same private range. The networks `plain` and `secret` are open; the second is encrypted.
 */
import { join } from "node:path";
import type { ComponentStatus } from "../../api/index.ts";
import type { NodePath } from "../../daemon/index.ts";
import { Clouds, openPorts } from "./clouds.ts";
import { CniRuntime } from "./cni-runtime.ts";
import { type Background, ready, waitFor } from "./command.ts";
import type { Container } from "./container.ts";
import type { Host } from "./host.ts";
import { componentsOf } from "./local-api.ts";
import { launchAgent, startServer } from "./start.ts";

const networks = {
  plain: ["--pool", "10.90.0.0/16", "fd90::/64"],
  secret: ["--pool", "10.91.0.0/16", "fd91::/64", "--encrypt"],
} as const;

export interface Workload {
  readonly host: Host;
  readonly network: keyof typeof networks;
  readonly container: Container;
  readonly ipv4: string;
  readonly ipv6: string;
}

/** WireGuard retries a handshake after 15 s of silence, and a path that was lost often needs 48 s of answers. */
export const healingMs = 120_000;

export class CloudFabric {
  readonly clouds = new Clouds();
  readonly a = this.clouds.add("a");
  readonly b = this.clouds.add("b", { subnet: "10.81.2" });
  readonly c = this.clouds.add("c", { subnet: "10.81.2", nat: "random" });
  readonly hosts = {
    a1: this.a.edge,
    a2: this.a.addHost(),
    b1: this.b.edge,
    b2: this.b.addHost(),
    c1: this.c.edge,
    c2: this.c.addHost(),
  };
  readonly #agents = new Map<Host, Background>();
  #token = "";
  #containers = 0;

  async start(agentOptions: readonly string[] = ["--wireguard-go"]): Promise<void> {
    const { a1 } = this.hosts;
    await startServer(a1, { grpc: `${a1.address}:${openPorts.tcp}`, options: ["--http", "127.0.0.1:8510"] });
    this.#token = JSON.parse(a1.run(a1.heddle("token", "create", "--uses", "100", "--json"))).token;
    a1.run(a1.heddle("node", "relays", "--any"));
    for (const [name, options] of Object.entries(networks))
      a1.run(a1.heddle("network", "create", name, ...options, "--policy", "open"));
    await Promise.all(
      Object.values(this.hosts).map(async (host) => {
        await this.startAgent(host, agentOptions);
        for (const network of Object.keys(networks)) {
          const folders = ["--bin-dir", host.binDir, "--conf-dir", join(host.confDir, network)];
          const { status, stderr } = await host.runAsync(
            host.heddle("cni", "install", "--network", network, ...folders),
          );
          if (status !== 0) throw new Error(stderr);
        }
      }),
    );
  }

  async startAgent(host: Host, options: readonly string[] = ["--wireguard-go"]): Promise<void> {
    const cloud = [this.a, this.b, this.c].find(({ edge }) => edge === host);
    const role = cloud
      ? ["--public-address", cloud.publicAddress, ...(cloud === this.a ? [] : ["--relay"])]
      : [];
    const agent = launchAgent(host, {
      servers: [this.a.publicAddress],
      token: this.#token,
      options: [...role, ...options, "--no-docker"],
    });
    this.#agents.set(host, agent);
    await ready(agent);
    await waitFor(`${host.name} to join`, () => this.component(host, "server")?.state === "ok");
  }

  async killAgent(host: Host): Promise<void> {
    await this.#agents.get(host)?.killHard();
  }

  async attach(host: Host, network: Workload["network"]): Promise<Workload> {
    const container = host.addContainer(`c${this.#containers++}`);
    const { ips = [] } = await runtimeOf(host, network).add(container.attachment);
    const [ipv4 = "", ipv6 = ""] = ips.map(({ address }) => address.replace(/\/.*/, "")).toSorted();
    return { host, network, container, ipv4, ipv6 };
  }

  async detach({ host, network, container }: Workload): Promise<void> {
    await runtimeOf(host, network).del(container.attachment);
    await container.dispose();
  }

  component(host: Host, name: string): ComponentStatus | undefined {
    return componentsOf(host).find((each) => each.name === name);
  }

  path(from: Host, to: Host): NodePath | undefined {
    const paths = this.component(from, "overlay")?.details?.["nodes"] as NodePath[];
    return paths.find(({ node }) => node === to.name);
  }

  logs(): string {
    return [...this.#agents].map(([{ name }, { stderr }]) => `── ${name}\n${stderr}`).join("\n");
  }

  /** Deletes the WireGuard links too, because `wireguard-go` would keep the namespaces alive. */
  async dispose(): Promise<void> {
    for (const host of Object.values(this.hosts)) {
      await this.killAgent(host);
      host.tryRun(["ip", "link", "delete", wireguardLinkOf(host)]);
    }
    await this.clouds.dispose();
  }
}

/** Returns "" if the host has none. */
export function wireguardLinkOf(host: Host): string {
  return /heddlewg\w+/.exec(host.run(["ip", "-brief", "link"]))?.[0] ?? "";
}

export async function pings(from: Workload, address: string): Promise<boolean> {
  return (await from.container.runAsync(["ping", "-c1", "-W1", address])).status === 0;
}

/** Waits until each pair has exchanged packets in both families. */
export async function allPairsTalk(workloads: readonly Workload[]): Promise<void> {
  for (const [i, from] of workloads.entries())
    for (const to of workloads.slice(i + 1))
      for (const address of [to.ipv4, to.ipv6]) {
        const what = `${from.ipv4} on ${from.host.name} to reach ${address} on ${to.host.name}`;
        await waitFor(what, () => pings(from, address), healingMs);
      }
}

function runtimeOf(host: Host, network: string): CniRuntime {
  return new CniRuntime({ binDirs: [host.binDir], conf: join(host.confDir, network), enter: host.enter });
}
