/**
 * Nomad on Heddle, set up as docs/guides/nomad.md says: two hosts behind a router, ACLs that deny by default, a Nomad
 * server on the first host, and a client on each, which is not told where the server is.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "./command.ts";
import { Fabric } from "./fabric.ts";
import type { Host } from "./host.ts";
import { Lab } from "./lab.ts";
import { Nomad, nomadExamples } from "./nomad.ts";
import { twins } from "./twin-tenants.ts";

interface Token {
  readonly SecretID: string;
}

export class NomadFabric {
  readonly lab = new Lab();
  readonly h1 = this.lab.addHost("h1", 1);
  readonly h2 = this.lab.addHost("h2", 2);
  readonly hosts = [this.h1, this.h2];
  readonly fabric = new Fabric(this.h1);
  readonly #dnsTokenFile = join(this.lab.directory, "dns-token");
  readonly #nomads = new Map<string, Nomad>();
  #management = "";

  async start(program: string): Promise<void> {
    const { h1, hosts, fabric } = this;
    await fabric.startServer("--acl", "deny");
    this.#management = (fabric.ask(h1, "acl", "bootstrap") as Token).SecretID;
    // For the commands that `fabric` runs.
    process.env["HEDDLE_TOKEN"] = this.#management;
    const createToken = (...rights: string[]) =>
      (fabric.ask(h1, "acl", "token", "create", ...rights) as Token).SecretID;
    writeFileSync(this.#dnsTokenFile, createToken("--templated-policy", "builtin/dns"));
    for (const name of ["nomad-agents", "shop-tasks"])
      fabric.ask(h1, "acl", "policy", "create", "--name", name, "--rules", `@${nomadExamples}/${name}.hcl`);
    fabric.ask(h1, "acl", "role", "create", "--name", "nomad-shop-tasks", "--policy", "shop-tasks");
    for (const { tenant, pool } of twins) {
      fabric.ask(h1, "tenant", "add", tenant, "--pool", pool);
      const rights = ["--templated-policy", `builtin/tenant:${tenant}`];
      fabric.ask(h1, "acl", "role", "create", "--name", `nomad-${tenant}-tasks`, ...rights);
    }
    const token = createToken("--policy", "nomad-agents");
    await Promise.all(hosts.map((host) => this.startAgent(host)));

    const server = new Nomad(h1, { program, role: "server", token });
    this.#nomads.set("server", server);
    for (const host of hosts) this.#installPlugins(host);
    const keys = `http://${h1.address}:4646/.well-known/jwks.json`;
    await waitFor("Nomad's signing key", () => h1.run(["curl", "-sSf", keys]).includes('"kid"'));
    for (const host of hosts)
      this.#nomads.set(host.name, new Nomad(host, { program, role: "client", token }));
    await server.run(["setup", "consul", "-y", "-jwks-url", keys], { CONSUL_HTTP_TOKEN: this.#management });
    server.request("PUT", "namespace/shop", { Name: "shop" });
    await waitFor("both clients of Nomad", () => {
      const nodes = server.get<{ Status: string }[]>("nodes");
      return nodes.filter(({ Status }) => Status === "ready").length === hosts.length;
    });
  }

  async startAgent(host: Host): Promise<void> {
    const plugins = ["--no-docker", "--docker-plugin-dir", join(host.runDir, "plugins")];
    await this.fabric.startAgent(host, ...plugins, "--acl-token-file", this.#dnsTokenFile);
    await waitFor(
      `${host.name} to reach the server`,
      () => this.request(host, "GET", "kv/?keys").status < 500,
    );
  }

  #installPlugins(host: Host): void {
    this.fabric.ask(
      host,
      "cni",
      "install",
      "--bin-dir",
      host.binDir,
      "--conf-dir",
      host.confDir,
      "--also",
      ...twins.map(({ tenant }) => tenant),
    );
    // After a restart Nomad calls CHECK only if a plugin `bridge` reports 1.3.0 or later. Debian's reports no version.
    writeFileSync(join(host.binDir, "bridge"), "#!/bin/sh\necho v1.3.0\n", { mode: 0o755 });
  }

  /** Returns Nomad's `server`, or the client of the host with this name. */
  nomad(name: string): Nomad {
    const nomad = this.#nomads.get(name);
    if (!nomad) throw new Error(`no Nomad agent is called ${name}`);
    return nomad;
  }

  /** Sends a request to the host's agent, by default with all rights. */
  request(host: Host, method: string, path: string, body = "", token = this.#management) {
    const curl = [
      "curl",
      "-sS",
      "-m",
      "60",
      "-w",
      "%{http_code}",
      "-H",
      `X-Consul-Token: ${token}`,
      "-X",
      method,
    ];
    const output = host.run([...curl, ...(body ? ["-d", body] : []), `http://127.0.0.1:8500/v1/${path}`]);
    return { status: Number(output.slice(-3)), body: output.slice(0, -3) };
  }

  /** Reads from Heddle's API with all rights. */
  get<T>(path: string, host = this.h1): T {
    const { status, body } = this.request(host, "GET", path);
    if (status !== 200) throw new Error(`GET ${path}: ${status} ${body}`);
    return JSON.parse(body) as T;
  }

  /** Returns Heddle's logs, and the last warnings and errors of Nomad. */
  logs(): string {
    const ofNomad = [...this.#nomads].map(([name, nomad]) => {
      const lines = nomad.lines("WARN|ERROR|[Ee]rror ");
      return `── Nomad ${name}\n${lines.slice(-20).join("\n")}`;
    });
    return [this.fabric.logs(), ...ofNomad].join("\n");
  }
}
