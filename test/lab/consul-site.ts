/**
 * A site of real Consul agents with Heddle beside them. The hosts whose name begins with `s` run a server of each.
 *
 *     const site = await ConsulSite.open({ hosts: ["s1", "c1"] });
 *     await site.startHeddle();
 *     await site.move("import");
 *
 * Consul is that of conda-forge, unless `HEDDLE_TEST_CONSUL` names another program.
 */
import { randomUUID } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ComponentStatus, ServerList } from "../../api/index.ts";
import type { ConsulMoveOutcome } from "../../features/index.ts";
import { type Background, type Finished, ready, waitFor } from "./command.ts";
import { GrownFabric } from "./grown-fabric.ts";
import type { Host } from "./host.ts";
import { Lab } from "./lab.ts";
import { askApi, componentsOf } from "./local-api.ts";
import { programs } from "./programs.ts";
import { launchAgent } from "./start.ts";

export interface ConsulSiteSpec {
  readonly hosts: readonly string[];
  /** Default: `deny`. The agents' default token may then read services and nodes. */
  readonly acl?: "deny" | "off";
  /** Further settings of a host's Consul. */
  readonly consul?: (host: Host) => object;
}

export interface HttpOptions {
  /** A string is sent as it is, and anything else as JSON. */
  readonly body?: unknown;
  /** Default: the management token. "" sends none. */
  readonly token?: string;
  /** Default: `http://127.0.0.1:8500`. */
  readonly origin?: string;
  /** Further options of curl. */
  readonly curl?: readonly string[];
}

export function consulProgram(): string {
  return process.env["HEDDLE_TEST_CONSUL"] || programs("consul").consul;
}

export class ConsulSite {
  readonly lab = new Lab();
  readonly hosts: readonly Host[];
  readonly servers: readonly [Host, ...Host[]];
  readonly fabric = new GrownFabric();
  /** The management token, and the default token of the agents. */
  readonly tokens = { management: randomUUID(), default: randomUUID() };
  readonly #spec: ConsulSiteSpec;
  readonly #consuls = new Map<Host, Background>();
  readonly #agents = new Map<Host, Background>();

  /** Resolves when Consul runs on all hosts. */
  static async open(spec: ConsulSiteSpec): Promise<ConsulSite> {
    const site = new ConsulSite(spec);
    try {
      for (const host of site.hosts) site.startConsul(host);
      await site.#bootstrap();
      return site;
    } catch (error) {
      const logs = site.logs();
      await site.dispose();
      throw new Error(logs, { cause: error });
    }
  }

  private constructor(spec: ConsulSiteSpec) {
    this.#spec = spec;
    this.hosts = spec.hosts.map((name) => this.lab.addHost(name, 1));
    this.servers = this.hosts.filter(({ name }) => name.startsWith("s")) as [Host, ...Host[]];
    for (const host of this.hosts) {
      mkdirSync(this.configDir(host));
      if (spec.acl !== "off") host.environment = { CONSUL_HTTP_TOKEN: this.tokens.management };
    }
  }

  host(name: string): Host {
    const host = this.hosts.find((each) => each.name === name);
    if (!host) throw new Error(`the site has no host ${name}`);
    return host;
  }

  /** The folder of Consul's settings and definition files. */
  configDir(host: Host): string {
    return join(host.dataDir, "../consul.d");
  }

  /** Starts or restarts Consul, and does not wait. */
  startConsul(host: Host): Background {
    const isServer = this.servers.includes(host);
    const { management, default: byDefault } = this.tokens;
    const tokens = { agent: management, default: byDefault, ...(isServer && { master: management }) };
    const settings = {
      datacenter: "east",
      node_name: host.name,
      node_meta: { rack: `rack of ${host.name}` },
      data_dir: join(host.dataDir, "../consul"),
      bind_addr: host.address,
      retry_join: this.servers.map(({ address }) => address),
      retry_interval: "1s",
      disable_update_check: true,
      log_level: "WARN",
      ...(isServer && {
        server: true,
        bootstrap_expect: this.servers.length,
        performance: { raft_multiplier: 2 },
      }),
      ...(this.#spec.acl !== "off" && {
        acl: { enabled: true, default_policy: "deny", token_ttl: "1s", tokens },
      }),
      ...this.#spec.consul?.(host),
    };
    writeFileSync(join(this.configDir(host), "consul.json"), JSON.stringify(settings));
    const consul = host.start([consulProgram(), "agent", "-config-dir", this.configDir(host)]);
    this.#consuls.set(host, consul);
    return consul;
  }

  consul(host: Host): Background {
    return found(this.#consuls.get(host), `Consul on ${host.name}`);
  }

  /** Starts Heddle on all hosts for the first time. */
  async startHeddle(optionsOf: (host: Host) => readonly string[] = () => []): Promise<void> {
    const [first] = this.servers;
    for (const host of this.hosts) {
      const isServer = this.servers.includes(host);
      const joining = isServer
        ? host === first
          ? []
          : await this.fabric.joinOptions(first)
        : ["--join-token", (await this.fabric.api(first).createToken({})).token];
      await this.restartHeddle(host, ...joining, ...optionsOf(host));
    }
    await this.whole();
  }

  /** Starts Heddle on a host where it does not run. */
  async restartHeddle(host: Host, ...further: readonly string[]): Promise<Background> {
    const process = this.launchHeddle(host, ...further);
    await ready(process);
    return process;
  }

  /** Does not wait. */
  launchHeddle(host: Host, ...further: readonly string[]): Background {
    const options = ["--beside-consul", "--services-dir", this.configDir(host), ...further];
    if (this.servers.includes(host)) return this.fabric.launch(host, ...options);
    const agent = launchAgent(host, {
      servers: this.servers,
      program: this.fabric.programs.get(host),
      options: ["--no-docker", ...options],
    });
    this.#agents.set(host, agent);
    return agent;
  }

  heddle(host: Host): Background {
    return this.servers.includes(host)
      ? this.fabric.process(host)
      : found(this.#agents.get(host), `Heddle on ${host.name}`);
  }

  /** Waits until every agent is connected, and every server votes. */
  async whole(): Promise<void> {
    for (const host of this.hosts)
      await waitFor(`${host.name} to be connected`, () => this.row(host, "server")?.state === "ok");
    for (const host of this.servers.length >= 3 ? this.servers : [])
      await waitFor(
        `three voters on ${host.name}`,
        () => askApi<ServerList>(host, "servers").lossesSurvived === 1,
      );
  }

  row(host: Host, name = "consul"): ComponentStatus | undefined {
    return componentsOf(host).find((each) => each.name === name);
  }

  /** Runs `heddle consul …` on a server. */
  tryMove(line: string, server = this.servers[0]): Promise<Finished> {
    return server.runAsync(server.heddle("consul", ...line.split(" ")), { timeoutMs: 600_000 });
  }

  /** @throws if the command fails */
  async move(line: string, server = this.servers[0]): Promise<ConsulMoveOutcome> {
    const { status, stdout, stderr } = await this.tryMove(`${line} --json`, server);
    if (status !== 0) throw new Error(`heddle consul ${line}: status ${status}\n${stdout}${stderr}`);
    return JSON.parse(stdout);
  }

  /** Sends a request such as `PUT /v1/kv/a` to the host's port of Consul, as a client does. */
  async http(host: Host, line: string, options: HttpOptions = {}): Promise<{ status: number; text: string }> {
    const { body, token = this.tokens.management, origin = "http://127.0.0.1:8500", curl = [] } = options;
    const [method = "GET", path = "/"] = line.split(" ");
    const data =
      body === undefined ? [] : ["--data-binary", typeof body === "string" ? body : JSON.stringify(body)];
    const header = token && this.#spec.acl !== "off" ? ["-H", `X-Consul-Token: ${token}`] : [];
    const command = [
      "curl",
      "-s",
      "-m",
      "30",
      "-w",
      "\n%{http_code}",
      "-X",
      method,
      ...header,
      ...data,
      ...curl,
    ];
    const { stdout } = await host.runAsync([...command, origin + path]);
    return { status: Number(stdout.slice(-3)), text: stdout.slice(0, -4) };
  }

  /** Returns the JSON of the response, if it has any. @throws unless its status is 200 */
  // biome-ignore lint/suspicious/noExplicitAny: tests read any field
  async ask(host: Host, line: string, body?: unknown, options: HttpOptions = {}): Promise<any> {
    const { status, text } = await this.http(host, line, { ...options, body });
    if (status !== 200) throw new Error(`${line} on ${host.name}: ${status} ${text}`);
    return text.trim() === "" ? undefined : JSON.parse(text);
  }

  /** Returns `Heddle` or `Consul`, whichever answers the host's clients. */
  async answering(host: Host): Promise<string> {
    return (await this.ask(host, "GET /v1/agent/self")).Config.HeddleVersion ? "Heddle" : "Consul";
  }

  isRedirected(host: Host): boolean {
    return host.run(["nft", "list", "table", "inet", "heddle_consul"]).includes("dport set");
  }

  /** Returns the sorted answers of the host's port of Consul's DNS. */
  dig(host: Host, ...question: readonly string[]): string[] {
    const { stdout } = host.tryRun([
      "dig",
      "+short",
      "+tries=1",
      "+time=3",
      "@127.0.0.1",
      "-p",
      "8600",
      ...question,
    ]);
    return stdout.split("\n").filter(Boolean).toSorted();
  }

  async stopConsul(hosts = this.hosts): Promise<void> {
    for (const host of hosts) await this.consul(host).killHard();
  }

  logs(): string {
    return [...this.#consuls]
      .map(([{ name }, each]) => `── Consul on ${name}\n${each.stdout}${each.stderr}`)
      .join("\n");
  }

  async dispose(): Promise<void> {
    await this.fabric.dispose();
    await this.lab.dispose();
  }

  async #bootstrap(): Promise<void> {
    const [first] = this.servers;
    if (this.#spec.acl !== "off") {
      const Rules =
        'node_prefix "" { policy = "read" }\nservice_prefix "" { policy = "read" }\nquery_prefix "" { policy = "read" }';
      await waitFor("Consul's ACLs", () => this.ask(first, "PUT /v1/acl/policy", { Name: "names", Rules }));
      await this.ask(first, "PUT /v1/acl/token", {
        SecretID: this.tokens.default,
        Policies: [{ Name: "names" }],
      });
    }
    for (const host of this.hosts)
      await waitFor(`${host.name} in Consul's catalog`, async () => {
        const checks = await this.ask(host, `GET /v1/health/node/${host.name}`);
        const self =
          this.#spec.acl === "off" ||
          (await this.ask(host, "GET /v1/acl/token/self", undefined, { token: "" }));
        return self && checks.some(({ Status }: { Status: string }) => Status === "passing");
      });
  }
}

function found<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw new Error(`${what} was not started`);
  return value;
}
