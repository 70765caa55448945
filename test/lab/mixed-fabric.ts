/**
 * A fabric whose hosts change their release while containers talk. The agents h1 and h2 share a link. The server s1
 * has an embedded store; with `etcd`, the servers s1 and s2 share one.
 */
import { basename, join } from "node:path";
import type { ComponentStatus } from "../../api/index.ts";
import { version as currentVersion } from "../../daemon/index.ts";
import { CniRuntime } from "./cni-runtime.ts";
import { type Background, type Finished, ready, run, waitFor } from "./command.ts";
import type { Container } from "./container.ts";
import { heddleCommand } from "./heddle.ts";
import type { Host } from "./host.ts";
import { Lab } from "./lab.ts";
import { componentsOf } from "./local-api.ts";
import { type EarlierRelease, programOf } from "./releases.ts";
import { type AgentSpec, launchAgent, launchServer } from "./start.ts";
import { difference } from "./test-cluster.ts";

export const current = { version: currentVersion };
export type Release = EarlierRelease | typeof current;
export type HostName = "s1" | "s2" | "h1" | "h2";

export interface Workload {
  readonly container: Container;
  readonly addresses: readonly string[];
}

interface Machine {
  readonly host: Host;
  /** The kernel's state before Heddle. */
  before: readonly string[];
  release: Release;
  process?: Background;
}

export class MixedFabric {
  readonly servers: readonly HostName[];
  readonly agents: readonly HostName[] = ["h1", "h2"];
  readonly lab = new Lab();
  readonly #machines = new Map<HostName, Machine>();
  readonly #logs: string[] = [];
  /** Further options of the servers while they run this release. */
  newServerOptions: readonly string[] = [];
  #serverOptions: readonly string[] = [];
  #token = "";
  #containers = 0;

  constructor(release: Release, store: "sqlite" | "etcd" = "sqlite") {
    this.servers = store === "etcd" ? ["s1", "s2"] : ["s1"];
    for (const name of [...this.servers, ...this.agents]) {
      const host = this.lab.addHost(name, 1);
      this.#machines.set(name, { host, before: host.snapshot(), release });
    }
  }

  /** Gives the agents public addresses of two providers, with the router between them. */
  makePublic(): void {
    this.lab.router.run([
      "sysctl",
      "-qw",
      ...["all", "s1"].map((each) => `net.ipv4.conf.${each}.send_redirects=0`),
    ]);
    for (const [name, subnet] of [
      ["h1", "198.51.100"],
      ["h2", "203.0.113"],
    ] as const) {
      const machine = this.#machine(name);
      this.lab.router.run(["ip", "address", "add", `${subnet}.1/24`, "dev", "s1"]);
      this.lab.renumber(machine.host, `${subnet}.10`);
      machine.before = machine.host.snapshot();
    }
  }

  /** Starts the servers and removes their default network, so that the test decides which paths exist. */
  async startServers(...options: readonly string[]): Promise<void> {
    const store = this.servers.length > 1 ? ["--store", `etcd:${await this.#startEtcd()}`] : [];
    this.#serverOptions = [...store, ...options];
    for (const name of this.servers) await this.start(name);
    this.heddle("s1", "network", "rm", "default", "--force");
    this.#token = JSON.parse(this.heddle("s1", "token", "create", "--uses", "10", "--json")).token;
  }

  host(name: HostName): Host {
    return this.#machine(name).host;
  }

  /** Runs a command of the host's installed release. @throws if it fails */
  heddle(name: HostName, ...args: readonly string[]): string {
    return this.host(name).run(this.#command(name, args));
  }

  tryHeddle(name: HostName, ...args: readonly string[]): Finished {
    return this.host(name).tryRun(this.#command(name, args));
  }

  component(name: HostName, component: string): ComponentStatus | undefined {
    return componentsOf(this.host(name)).find((each) => each.name === component);
  }

  /** Runs `heddle down` with these options, and waits for the process to end. */
  async down(name: HostName, ...options: readonly string[]): Promise<void> {
    const { host, process } = this.#machine(name);
    const { status, stderr } = await host.runAsync(
      this.#command(name, ["down", "--data-dir", host.dataDir, ...options]),
    );
    if (status !== 0) throw new Error(`heddle down on ${name}: ${stderr}`);
    await process?.ended;
  }

  /** Ends the host's process with SIGKILL. */
  async kill(name: HostName): Promise<void> {
    await this.#machine(name).process?.killHard();
  }

  /** Stops the host's process with these options of `down`, installs the release and starts it. */
  async install(name: HostName, release: Release): Promise<void> {
    await this.down(name);
    await this.start(name, { release });
    for (const agent of this.agents) if (this.#machine(agent).process) await this.#connected(agent);
  }

  /** Like `install`, while no server runs. */
  async installAlone(name: HostName, release: Release): Promise<void> {
    await this.down(name);
    await this.start(name, { release, hasServer: false });
  }

  async start(
    name: HostName,
    { hasServer = true, release = this.#machine(name).release } = {},
  ): Promise<void> {
    const machine = this.#machine(name);
    machine.release = release;
    const { host } = machine;
    const isServer = this.servers.includes(name);
    if (machine.process) this.#logs.push(`── ${machine.process.command}\n${machine.process.stderr}`);
    const program = "commit" in release ? programOf(release) : undefined;
    const added = release === current ? this.newServerOptions : [];
    const process = isServer
      ? launchServer(host, { program, options: [...this.#serverOptions, ...added] })
      : launchAgent(host, { program, ...this.#agentSpec(name) });
    machine.process = process;
    await ready(process);
    if (isServer) return;
    if (hasServer) await this.#connected(name);
    this.heddle(name, "cni", "install", "--bin-dir", host.binDir, "--conf-dir", host.confDir);
  }

  /** Attaches a new container. `labels` has the form `app=web`. */
  async attach(name: HostName, network: string, labels = ""): Promise<Workload> {
    const host = this.host(name);
    const container = host.addContainer(`c${this.#containers++}`);
    const installed = new CniRuntime({ binDirs: [host.binDir], conf: host.confDir }).list;
    const conf = {
      ...installed,
      name: network,
      plugins: [{ ...installed.plugins[0], type: "heddle", network }],
    };
    const runtime = new CniRuntime({ binDirs: [host.binDir], conf, enter: host.enter });
    const { ips = [] } = await runtime.add({ ...container.attachment, args: labels });
    return { container, addresses: ips.map(({ address }) => address.split("/")[0] ?? "") };
  }

  /** Purges the host with this release, and returns how its kernel differs from before Heddle. */
  async purge(name: HostName, release: Release): Promise<readonly string[]> {
    const machine = this.#machine(name);
    machine.release = release;
    await this.down(name, "--purge", ...(release === current ? ["--yes"] : []));
    return difference(machine.before, machine.host.snapshot());
  }

  logs(): string {
    const running = [...this.#machines.values()].map(
      ({ process }) => `── ${process?.command}\n${process?.stderr}`,
    );
    return [...this.#logs, ...running].join("\n");
  }

  /** BIRD and `wireguard-go` outlive their agent, so a host that still has processes is purged. */
  async dispose(): Promise<void> {
    for (const name of this.agents) {
      const machine = this.#machine(name);
      await machine.process?.killHard();
      if (run(["ip", "netns", "pids", basename(machine.host.netns)]) === "") continue;
      machine.release = current;
      this.tryHeddle(name, "down", "--purge", "--yes", "--data-dir", machine.host.dataDir);
    }
    await this.lab.dispose();
  }

  #agentSpec(name: HostName): AgentSpec {
    const servers = this.servers.map((server) => this.host(server));
    // Each agent prefers another server, so that both have an agent.
    if (name === "h2") servers.reverse();
    return { servers, token: this.#token, options: ["--no-docker", "--wireguard-go"] };
  }

  async #connected(name: HostName): Promise<void> {
    await waitFor(`${name} to reach a server`, () => this.component(name, "server")?.state === "ok");
  }

  async #startEtcd(): Promise<string> {
    const host = this.host("s1");
    const url = `http://${host.address}:2379`;
    const urls = ["--listen-client-urls", url, "--advertise-client-urls", url];
    host.start(["etcd", "--data-dir", join(host.dataDir, "etcd"), ...urls]);
    await waitFor("etcd to be healthy", () => host.run(["curl", "-s", `${url}/health`]).includes("true"));
    return url;
  }

  #command(name: HostName, args: readonly string[]): string[] {
    const { host, release } = this.#machine(name);
    const program = "commit" in release ? [programOf(release)] : heddleCommand();
    return [...program, ...args, "--run-dir", host.runDir];
  }

  #machine(name: HostName): Machine {
    const machine = this.#machines.get(name);
    if (!machine) throw new Error(`the fabric has no host ${name}`);
    return machine;
  }
}
