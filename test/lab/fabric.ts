/** Starts, monitors, kills and queries real Heddle processes on the hosts of a lab. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ComponentStatus } from "../../api/index.ts";
import { type Background, ready } from "./command.ts";
import { fastPathAttached } from "./fast-path.ts";
import type { Host } from "./host.ts";
import { askApi, componentOf } from "./local-api.ts";
import { launchAgent, launchServer } from "./start.ts";

const serverHttp = "127.0.0.1:8510";

/** The base class of the fabric with one server and of the production fabric (`production-fabric.ts`). */
export abstract class LabFabric {
  /** The host of the first server. */
  protected readonly serverHost: Host;
  /** The ACL token that has all rights, if the laboratory has turned ACLs on. */
  readonly adminToken: string | undefined;

  constructor(serverHost: Host, adminToken?: string) {
    this.serverHost = serverHost;
    this.adminToken = adminToken;
  }

  /** Starts all servers and agents. */
  abstract start(
    hosts: readonly Host[],
    serverOptions: readonly string[],
    agentOptions: (host: Host) => readonly string[],
  ): Promise<void>;
  /** Starts or restarts the process that has the host's agent. Resolves when its plugins, DNS and HTTP answer. */
  abstract startAgent(host: Host, ...options: readonly string[]): Promise<Background>;
  abstract agent(host: Host): Background;
  /** Returns the processes' standard error, for a failing test. */
  abstract logs(): string;

  /** Ends the programs that the hosts do not end by themselves. */
  async dispose(): Promise<void> {}

  /** Runs a Heddle command on a host with --json and the operator's rights, and returns its output. */
  ask(host: Host, ...args: readonly string[]): unknown {
    const text = host.run(host.heddle(...args, "--json"), {
      env: host.token ? { HEDDLE_TOKEN: host.token } : {},
    });
    return text.trim() === "" ? undefined : JSON.parse(text);
  }

  /** Returns a row of `heddle status` on the host. @throws if any component has failed */
  component(host: Host, name: string): ComponentStatus | undefined {
    return componentOf(host, name);
  }

  /** Applies a network policy to the network `demo`, or to the one given. */
  applyPolicy(name: string, spec: object, namespace = "demo"): void {
    const file = join(this.serverHost.dataDir, "policy.json");
    const kind = { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy" };
    writeFileSync(file, JSON.stringify({ ...kind, metadata: { name, namespace }, spec }));
    this.ask(this.serverHost, "policy", "apply", file);
  }
}

/** One `heddle server` with the embedded store, and `heddle agent` on each host. */
export class Fabric extends LabFabric {
  readonly #agents = new Map<Host, Background>();
  #server: Background | undefined;
  #joinToken: string | undefined;
  /** Returns the `heddle` of another release for the next process on a host; undefined for this checkout's. */
  programOf: (host: Host) => string | undefined = () => undefined;

  async start(
    hosts: readonly Host[],
    serverOptions: readonly string[],
    agentOptions: (host: Host) => readonly string[],
  ): Promise<void> {
    await this.startServer(...serverOptions);
    await Promise.all(hosts.map((host) => this.startAgent(host, ...agentOptions(host))));
  }

  /** Resolves when it answers. */
  async startServer(...options: readonly string[]): Promise<Background> {
    const host = this.serverHost;
    const store = `sqlite:${join(host.dataDir, "store.sqlite")}`;
    this.#server = launchServer(host, {
      program: this.programOf(host),
      options: ["--store", store, "--http", serverHttp, ...options],
    });
    await ready(this.#server);
    return this.#server;
  }

  async startAgent(host: Host, ...options: readonly string[]): Promise<Background> {
    const program = this.programOf(host);
    const agent = launchAgent(host, { servers: [this.serverHost], token: this.#token(), program, options });
    this.#agents.set(host, agent);
    await ready(agent);
    const inheritsFastPath =
      process.env["HEDDLE_FAST_PATH"] === "true" && !options.includes("--no-fast-path");
    if (inheritsFastPath && !program) await fastPathAttached(host);
    return agent;
  }

  get server(): Background {
    if (!this.#server) throw new Error("the server was not started");
    return this.#server;
  }

  agent(host: Host): Background {
    const agent = this.#agents.get(host);
    if (!agent) throw new Error(`no agent was started on ${host.name}`);
    return agent;
  }

  /** The join token for all nodes, created when the first agent starts. */
  #token(): string {
    if (this.#joinToken === undefined) {
      const body = { uses: 1000, ttlMs: 24 * 3600_000 };
      this.#joinToken = askApi<{ token: string }>(this.serverHost, "tokens", {
        prefer: "server",
        body,
      }).token;
    }
    return this.#joinToken;
  }

  logs(): string {
    const all = [
      ["server", this.#server] as const,
      ...[...this.#agents].map(([host, agent]) => [host.name, agent] as const),
    ];
    return all.map(([name, process]) => `── ${name}\n${process?.stderr ?? ""}`).join("\n");
  }
}

/** A fabric in which every agent with `--relay` is a relay from its first session on. */
export class AnyRelayFabric extends Fabric {
  override async startServer(...options: readonly string[]): Promise<Background> {
    const server = await super.startServer(...options);
    this.ask(this.serverHost, "node", "relays", "--any");
    return server;
  }
}
