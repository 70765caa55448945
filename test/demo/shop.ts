/**
 * The fabric of the demo that stays up: a small shop on three hosts. Each host runs a server and an agent, and the first
 * one also etcd. The containers call each other once a second, so that there are flows to see. The tenant `physics` has
 * two containers of its own. A tenant needs ACLs, so the agents give their loopback clients a default token with all rights.
 *
 *     proxy → web → api → db, cache          h1, h2 ── router ── h3
 *     notebook → results
 */
import { randomUUID } from "node:crypto";
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CniRuntime } from "../lab/cni-runtime.ts";
import { type Background, ready, waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { joinLine } from "../lab/start.ts";

const services = {
  proxy: { port: 80, hosts: ["h1"], calls: ["web"] },
  web: { port: 8080, hosts: ["h1", "h2", "h3"], calls: ["api"] },
  api: { port: 9000, hosts: ["h2", "h3"], calls: ["db", "cache"] },
  db: { port: 5432, hosts: ["h1"], calls: [] },
  cache: { port: 6379, hosts: ["h2"], calls: [] },
  notebook: { port: 8888, hosts: ["h1"], calls: ["results"] },
  results: { port: 5432, hosts: ["h2"], calls: [] },
} as const;

const tenant = "physics";
const ofTenant: readonly Service[] = ["notebook", "results"];
const networkOf = (service: Service) => (ofTenant.includes(service) ? tenant : "shop");

export type Service = keyof typeof services;

/** The callers end after a day, like the demo. */
export const stayMaxSeconds = 24 * 3600;

export interface Workload {
  readonly service: Service;
  readonly container: Container;
  readonly address: string;
  /** The folder that its web server serves. Its check reads the file `health`. */
  readonly root: string;
}

export class Shop {
  readonly lab = new Lab();
  readonly h1 = this.lab.addHost("h1", 1);
  readonly h2 = this.lab.addHost("h2", 1);
  readonly h3 = this.lab.addHost("h3", 2);
  readonly hosts = [this.h1, this.h2, this.h3];
  readonly workloads = new Map<string, Workload>();
  readonly adminToken = randomUUID();
  tenantToken = "";
  readonly #tokenFile = join(this.lab.directory, "admin.token");
  #etcdProcess: Background | undefined;
  readonly #servers = new Map<Host, Background>();
  readonly #etcd = `http://${this.h1.address}:2379`;

  async startFabric(): Promise<void> {
    const listen = ["--listen-client-urls", this.#etcd, "--advertise-client-urls", this.#etcd];
    writeFileSync(this.#tokenFile, this.adminToken, { mode: 0o600 });
    this.#etcdProcess = this.h1.start(["etcd", "--data-dir", join(this.lab.directory, "etcd"), ...listen]);
    await waitFor("etcd", () => this.h1.run(["curl", "-sf", `${this.#etcd}/health`]).includes("true"));
    for (const host of this.hosts) await this.startServer(host);
    const { token } = JSON.parse(this.heddle("token", "create", "--uses", "3", "--json"));
    const joining = [...joinLine(this.hosts, token), "--acl-token-file", this.#tokenFile];
    await Promise.all(
      this.hosts.map((host) => ready(startProcess(host, "agent", "--no-docker", ...joining))),
    );
    // An agent reports its start after 3 s even if it has not joined yet.
    for (const host of this.hosts)
      await waitFor(`${host.name} to join`, () =>
        host.run(["curl", "-sf", "http://127.0.0.1:8500/v1/heddle/networks"]),
      );
    this.heddle("network", "create", "shop", "--pool", "10.90.0.0/22", "fd90::/64");
    this.heddle("network", "create", "jobs", "--pool", "10.91.0.0/29", "--block-prefix", "30");
    const added = this.heddle("tenant", "add", tenant, "--pool", "10.92.0.0/22", "--quota", "key-bytes=1MiB");
    this.tenantToken = /HEDDLE_TOKEN=(\S+)/.exec(added)?.[1] ?? "";
    for (const host of this.hosts)
      host.run(host.heddle("cni", "install", "--bin-dir", host.binDir, "--conf-dir", host.confDir));
  }

  async startServer(host: Host): Promise<void> {
    const listen = ["--grpc", `${host.address}:8502`, "--http", "127.0.0.1:8510"];
    const acl = ["--acl", "deny", "--acl-initial-token-file", this.#tokenFile];
    const server = startProcess(host, "server", "--store", `etcd:${this.#etcd}`, ...listen, ...acl);
    this.#servers.set(host, server);
    await ready(server);
  }

  async killServer(host: Host): Promise<void> {
    await this.#servers.get(host)?.killHard();
  }

  /** Returns a function that resumes it. */
  pauseStore(): () => void {
    this.#etcdProcess?.kill("SIGSTOP");
    return () => this.#etcdProcess?.kill("SIGCONT");
  }

  async startServices(): Promise<void> {
    for (const service of Object.keys(services) as Service[]) {
      const hosts = this.hosts.filter(({ name }) => services[service].hosts.some((each) => each === name));
      for (const [index, host] of hosts.entries()) await this.#startInstance(service, index + 1, host);
    }
    this.admit("db", ["api"]);
    this.admit("api", ["web"]);
    this.admit("results", ["notebook"]);
    for (const workload of this.workloads.values()) this.#startCalls(workload);
    this.#put("heddle/history-rules/shop/?versions=16", "");
    this.#put("kv/shop/banner", "Closed for stocktaking");
    this.#put("kv/shop/banner", "Free shipping this week");
    this.#put(`kv/${tenant}/run`, "42");
    this.#put("kv/shop/api/settings", JSON.stringify({ pageSize: 50, currency: "EUR" }, null, 2));
  }

  /** Runs a command on the first host and returns its output. */
  heddle(...args: readonly string[]): string {
    return this.h1.run(this.h1.heddle(...args));
  }

  /** Applies the policy that admits only these callers to a service. In audit mode it only reports the others. */
  admit(service: Service, callers: readonly Service[], mode?: "audit"): void {
    const from = callers.map((app) => ({ podSelector: { matchLabels: { app } } }));
    const policy = {
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: {
        name: service,
        namespace: networkOf(service),
        ...(mode && { annotations: { "heddle.io/mode": mode } }),
      },
      spec: {
        podSelector: { matchLabels: { app: service } },
        ingress: [{ from, ports: [{ port: services[service].port }] }],
      },
    };
    this.h1.run(this.h1.heddle("policy", "apply", "-"), { input: JSON.stringify(policy) });
  }

  /** Returns the container runtime of a host for one network. */
  runtime(host: Host, network: string): CniRuntime {
    const conf = { cniVersion: "1.0.0", name: network, plugins: [{ type: "heddle", network }] };
    return new CniRuntime({ binDirs: [host.binDir], conf, enter: host.enter });
  }

  async #startInstance(service: Service, number: number, host: Host): Promise<void> {
    const name = `${service}-${number}`;
    const { port } = services[service];
    const container = host.addContainer(name);
    const args = `IgnoreUnknown=1;K8S_POD_NAME=${name};app=${service}`;
    const { ips = [] } = await this.runtime(host, networkOf(service)).add({ ...container.attachment, args });
    const address = ips.find((ip) => ip.address.includes("."))?.address.split("/")[0] ?? "";
    const root = mkdtempSync(join(this.lab.directory, "www-"));
    writeFileSync(join(root, "health"), "ok\n");
    container.serveHttp(port, root);
    const check = { HTTP: `http://${address}:${port}/health`, Interval: "2s" };
    const prefix = ofTenant.includes(service) ? `${tenant}-` : "";
    const instance = {
      ID: prefix + name,
      Name: prefix + service,
      Address: address,
      Port: port,
      Tags: ["v1"],
      Check: check,
    };
    this.#put("agent/service/register", JSON.stringify(instance), host);
    this.workloads.set(name, { service, container, address, root });
  }

  #startCalls({ service, container }: Workload): void {
    const called = [...this.workloads.values()].filter((other) =>
      services[service].calls.some((each) => each === other.service),
    );
    if (called.length === 0) return;
    const urls = called.map((other) => `http://${other.address}:${services[other.service].port}/health`);
    const loop = `for i in $(seq ${stayMaxSeconds}); do curl -s -m 1 ${urls.join(" ")}; sleep 1; done`;
    container.start(["sh", "-c", `${loop} >/dev/null`]);
  }

  #put(path: string, body: string, host = this.h1): void {
    host.run(["curl", "-sSf", "-X", "PUT", "--data-binary", body, `http://127.0.0.1:8500/v1/${path}`]);
  }
}

function startProcess(host: Host, mode: "agent" | "server", ...args: readonly string[]): Background {
  const withHostName = ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', host.name];
  return host.start([...withHostName, ...host.heddle(mode, "--data-dir", host.dataDir, "--json", ...args)]);
}
