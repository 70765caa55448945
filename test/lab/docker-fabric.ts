/**
 * A fabric whose hosts each run an agent and a Docker Engine, with methods to inspect containers and leaks.
 */
import { type Background, waitFor } from "./command.ts";
import { Engine, type EngineOptions, image } from "./engine.ts";
import { Fabric } from "./fabric.ts";
import type { Host } from "./host.ts";
import { Lab } from "./lab.ts";

/** Seconds until the agents clean up resources that an engine leaked. */
const graceSeconds = 2;

export interface Running {
  readonly host: Host;
  readonly name: string;
  readonly ipv4: string;
  readonly ipv6: string;
}

function pingOf(ip: string): string {
  return `/bin/busybox ${ip.includes(":") ? "ping6" : "ping"} -c1 -W2 ${ip}`;
}

/** Arguments of `docker` that create a network with both of Heddle's drivers. */
export const createNetwork = ["network", "create", "-d", "heddle", "--ipam-driver", "heddle"];

export class DockerFabric {
  readonly lab = new Lab();
  readonly fabric: Fabric;
  readonly hosts: readonly Host[];
  /** Further options for the agents that start from now on. */
  agentOptions: readonly string[] = [];
  readonly #engines: ReadonlyMap<Host, Engine>;

  /** `flags` and `release` are the options of each engine. */
  constructor(
    hostCount: number,
    flags: readonly string[] | ((host: Host) => readonly string[]) = [],
    release?: EngineOptions["release"],
  ) {
    this.hosts = Array.from({ length: hostCount }, (_, i) => this.lab.addHost(`h${i + 1}`, i + 1));
    this.fabric = new Fabric(this.host(0));
    this.#engines = new Map(
      this.hosts.map((host) => [
        host,
        new Engine(host, { flags: typeof flags === "function" ? flags(host) : flags, release }),
      ]),
    );
  }

  host(index: number): Host {
    const host = this.hosts[index];
    if (!host) throw new Error(`there is no host ${index}`);
    return host;
  }

  engine(host: Host): Engine {
    const engine = this.#engines.get(host);
    if (!engine) throw new Error(`${host.name} has no engine`);
    return engine;
  }

  /** Starts the server, then the agents, then the engines. */
  async start(...serverOptions: readonly string[]): Promise<void> {
    await this.fabric.startServer(...serverOptions);
    await Promise.all(this.hosts.map((host) => this.startAgent(host)));
    await Promise.all(this.hosts.map((host) => this.engine(host).start()));
    for (const host of this.hosts) this.engine(host).loadImage();
  }

  startAgent(host: Host): Promise<Background> {
    const { socketPath, pluginDir } = this.engine(host);
    const docker = [
      "--docker",
      socketPath,
      "--docker-plugin-dir",
      pluginDir,
      "--docker-grace",
      `${graceSeconds}`,
    ];
    return this.fabric.startAgent(host, ...docker, ...this.agentOptions, "--log-level", "debug");
  }

  docker(host: Host, ...args: readonly string[]): string {
    return this.engine(host).docker(...args);
  }

  /** Creates the same Docker network on every engine. */
  createNetwork(name: string, ...options: readonly string[]): void {
    for (const host of this.hosts) this.docker(host, ...createNetwork, ...options, name);
  }

  run(host: Host, network: string, name: string, ...options: readonly string[]): Running {
    this.docker(
      host,
      "run",
      "-d",
      "--network",
      network,
      "--name",
      name,
      ...options,
      image,
      "/bin/sleep",
      "100000",
    );
    return this.inspect(host, network, name);
  }

  inspect(host: Host, network: string, name: string): Running {
    const format = `{{with index .NetworkSettings.Networks ${JSON.stringify(network)}}}{{.IPAddress}} {{.GlobalIPv6Address}}{{end}}`;
    const [ipv4 = "", ipv6 = ""] = this.docker(host, "inspect", "-f", format, name).split(" ");
    return { host, name, ipv4, ipv6 };
  }

  /** True when the container gets an answer from each of the addresses. */
  pings({ host, name }: Pick<Running, "host" | "name">, ...ips: readonly string[]): boolean {
    return (
      this.engine(host).tryDocker("exec", name, "/bin/sh", "-c", ips.map(pingOf).join(" && ")).status === 0
    );
  }

  /** Waits for an answer from each address. Other hosts learn a new block or static address only after the container starts. */
  async reaches(from: Pick<Running, "host" | "name">, ...ips: readonly string[]): Promise<void> {
    await waitFor(`${from.name} to reach ${ips.join(", ")}`, () => this.pings(from, ...ips));
  }

  /** Waits until each agent reaches the server. */
  async connected(): Promise<void> {
    const ask = ["curl", "-sf", "-m15", "http://127.0.0.1:8500/v1/session/list"];
    for (const host of this.hosts) await waitFor(`${host.name} to reach the server`, () => host.run(ask));
  }

  /**
   * Returns the paths that answer a ping, such as `c1 → 10.90.0.2`. Probes run concurrently, because each
   * failure takes 2 s.
   */
  async answered(
    ...paths: readonly (readonly [from: Pick<Running, "host" | "name">, ip: string])[]
  ): Promise<readonly string[]> {
    const tried = paths.map(async ([{ host, name }, ip]) => {
      const { status } = await this.engine(host).dockerAsync("exec", name, "/bin/sh", "-c", pingOf(ip));
      return status === 0 ? [`${name} → ${ip}`] : [];
    });
    return (await Promise.all(tried)).flat();
  }

  /** Removes all containers of the hosts, running or not. */
  async removeContainers(...hosts: readonly Host[]): Promise<void> {
    const removals = (hosts.length > 0 ? hosts : this.hosts).map(async (host) => {
      const ids = this.docker(host, "ps", "-aq", "--no-trunc").split("\n").filter(Boolean);
      if (ids.length > 0) await this.engine(host).dockerAsync("rm", "-f", ...ids);
    });
    await Promise.all(removals);
  }

  /**
   * Returns the leases, endpoints and links that the host's agent still holds for containers. Empty if
   * nothing leaked.
   */
  left(host: Host): readonly string[] {
    const text = host.run([
      "curl",
      "-sf",
      "--unix-socket",
      `${host.runDir}/api.sock`,
      "http://h/v1/heddle/leases",
    ]);
    const leases = (JSON.parse(text) as { ip: string; owner: { containerId: string } }[])
      .filter(({ owner }) => owner.containerId !== "heddle:node")
      .map(({ ip }) => `lease ${ip}`);
    const links = host
      .run(["ip", "-br", "link"])
      .split("\n")
      .filter((line) => /^h[dp][0-9a-f]{12}/.test(line));
    const rules = host.tryRun(["nft", "list", "table", "inet", "heddle"]).stdout.split("\n");
    return [...leases, ...links, ...rules.filter((line) => line.includes("dnat ip"))];
  }

  async nothingLeft(host: Host): Promise<void> {
    let left: readonly string[] = [];
    await waitFor(`nothing to be left on ${host.name}`, () => {
      left = this.left(host);
      return left.length === 0 || undefined;
    }).catch((error: unknown) => {
      throw new Error(`${String(error)}\n${left.join("\n")}`);
    });
  }

  /** Removes all containers, and waits until nothing is left of them. */
  async clear(): Promise<void> {
    await this.removeContainers();
    for (const host of this.hosts) await this.nothingLeft(host);
  }

  async dispose(): Promise<void> {
    await this.removeContainers();
    await Promise.all(this.hosts.map((host) => this.engine(host).stop()));
    await this.lab.dispose();
  }
}
