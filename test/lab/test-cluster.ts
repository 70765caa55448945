/**
 * A lab with Heddle on it, as the end-to-end tests need it: a server on the first host, an agent on every
 * host, one network, the CNI plugin installed, and methods for the queries of operators and workloads.
 * `openProduction` of `production-fabric.ts` returns the same with three servers, TLS and ACLs.
 */

import { deadlineMs } from "../deadline.ts";
import { allApplied } from "./barrier.ts";
import type { CniResult } from "./cni-result.ts";
import { CniRuntime, type NetworkList, type PluginConf } from "./cni-runtime.ts";
import { type Background, type Finished, waitFor } from "./command.ts";
import type { Container } from "./container.ts";
import { Fabric, type LabFabric } from "./fabric.ts";
import type { Host } from "./host.ts";
import { Lab } from "./lab.ts";
import { askApi } from "./local-api.ts";

export interface ClusterSpec {
  /** Name of each host → its segment. The first one has the server too. */
  readonly hosts: Readonly<Record<string, number>>;
  /** The laboratory that gets the hosts, such as a `DistantLab`. The cluster disposes of it. Default: a new `Lab`. */
  readonly lab?: Lab;
  /** Pools of the network `demo`. */
  readonly pools?: readonly (string | { readonly cidr: string; readonly blockPrefix: number })[];
  /** Additional server options. */
  readonly server?: readonly string[];
  /** Additional agent options per host. */
  readonly agent?: (host: Host) => readonly string[];
}

/** A container with an interface in the network `demo`. */
export interface Member {
  readonly host: Host;
  readonly container: Container;
  readonly ipv4: string;
  readonly result: CniResult;
}

export interface ContainerLease {
  readonly ip: string;
  readonly owner: { readonly containerId: string };
}

export interface HttpAnswer {
  readonly status: number;
  readonly body: string;
  /** Names in lower case. */
  readonly headers: Readonly<Record<string, string>>;
}

const network = "demo";
const defaultPools = ["10.90.0.0/16", "fd90::/64"];

export class TestCluster<F extends LabFabric = Fabric> {
  readonly lab: Lab;
  readonly fabric: F;
  /** Snapshots of the hosts before Heddle started. */
  readonly before = new Map<Host, readonly string[]>();
  readonly #hosts = new Map<string, Host>();
  readonly #runtimes = new Map<Host, CniRuntime>();
  readonly #agentOptions: (host: Host) => readonly string[];
  #members = 0;

  static open(spec: ClusterSpec): Promise<TestCluster> {
    return TestCluster.openWith(spec, (first) => new Fabric(first));
  }

  static async openWith<F extends LabFabric>(
    spec: ClusterSpec,
    fabricAt: (first: Host) => F,
  ): Promise<TestCluster<F>> {
    const cluster = new TestCluster(spec, fabricAt);
    try {
      await cluster.fabric.start(cluster.hosts, spec.server ?? [], cluster.#agentOptions);
      // An agent reports its start after 3 s even if it has not joined yet.
      await cluster.connected();
      const [first] = cluster.hosts;
      if (!first) throw new Error("a cluster needs a host");
      const pools = (spec.pools ?? defaultPools).map((pool) =>
        typeof pool === "string" ? { cidr: pool } : pool,
      );
      askApi(first, "networks", { body: { name: network, pools, masquerade: true, policy: "isolated" } });
      for (const host of cluster.hosts) cluster.#install(host);
      // Distant sites without `--wireguard-go` get no tunnel, and never settle.
      if (!spec.lab) await cluster.settled();
      return cluster;
    } catch (error) {
      const logs = cluster.fabric.logs();
      await cluster.dispose();
      throw new Error(logs, { cause: error });
    }
  }

  private constructor(
    { hosts, lab = new Lab(), agent = () => [] }: ClusterSpec,
    fabricAt: (first: Host) => F,
  ) {
    this.lab = lab;
    this.#agentOptions = agent;
    for (const [name, segment] of Object.entries(hosts))
      this.#hosts.set(name, this.lab.addHost(name, segment));
    for (const host of this.hosts) this.before.set(host, host.snapshot());
    const [first] = this.hosts;
    if (!first) throw new Error("a cluster needs a host");
    this.fabric = fabricAt(first);
  }

  get hosts(): readonly Host[] {
    return [...this.#hosts.values()];
  }

  host(name: string): Host {
    const host = this.#hosts.get(name);
    if (!host) throw new Error(`the cluster has no host ${name}`);
    return host;
  }

  startAgent(host: Host): Promise<Background> {
    return this.fabric.startAgent(host, ...this.#agentOptions(host));
  }

  /** The container runtime of a host. */
  cni(host: Host): CniRuntime {
    const runtime = this.#runtimes.get(host);
    if (!runtime) throw new Error(`no CNI plugin is installed on ${host.name}`);
    return runtime;
  }

  /** A runtime of a host with a network list of the test's own. */
  cniWith(host: Host, conf: NetworkList | PluginConf, binDirs: readonly string[] = []): CniRuntime {
    const list =
      "plugins" in conf ? (conf as NetworkList) : { cniVersion: "1.1.0", name: network, plugins: [conf] };
    return new CniRuntime({
      binDirs: [host.binDir, ...binDirs],
      conf: list,
      enter: host.enter,
    });
  }

  /** A new container, attached. `labels` has the form `app=web`. */
  async attach(host: Host, labels?: string): Promise<Member> {
    const container = this.container(host);
    const result = await this.cni(host).add({ ...container.attachment, ...(labels && { args: labels }) });
    return { host, container, ipv4: ipv4Of(result), result };
  }

  /** A new container, not attached yet. */
  container(host: Host): Container {
    return host.addContainer(`c${this.#members++}`);
  }

  /** Returns the sorted DNS answers for a name. */
  dig(host: Host, name: string, ...options: readonly string[]): string[] {
    const { stdout } = this.digWhole(host, "+short", name, ...options);
    return stdout
      .split("\n")
      .filter((line) => line !== "" && !line.startsWith(";"))
      .toSorted();
  }

  /** Returns the output of dig. Queries the host's own DNS unless there is an `@` among the options. */
  digWhole(host: Host, ...options: readonly string[]): Finished {
    const server = options.some((option) => option.startsWith("@")) ? [] : ["@127.0.0.1", "-p", "8600"];
    return host.tryRun(["dig", "+tries=1", "+time=2", ...server, ...options]);
  }

  /** A request to the host's own API, with the admin token if the fabric has one. */
  async http(host: Host, method: string, path: string, body?: unknown): Promise<HttpAnswer> {
    const data =
      body === undefined ? [] : ["--data-binary", typeof body === "string" ? body : JSON.stringify(body)];
    const curl = [
      "curl",
      "-s",
      "-S",
      "-i",
      "-X",
      method,
      "--max-time",
      "15",
      ...(this.fabric.adminToken ? ["--oauth2-bearer", this.fabric.adminToken] : []),
      ...data,
      `http://127.0.0.1:8500${path}`,
    ];
    const { status, stdout, stderr } = await host.runAsync(curl);
    if (status !== 0) throw new Error(`${method} ${path} on ${host.name}: ${stderr}`);
    return parseHttp(stdout);
  }

  /** Waits until every living node has all earlier changes, such as a new container, in its kernel and DNS. Needs a server. */
  async settled(): Promise<void> {
    await allApplied(this.hosts[0] as Host);
  }

  /** Waits until the agents reach a restarted server. Each has its own random backoff, so one does not stand for all. */
  async connected(hosts: readonly Host[] = this.hosts): Promise<void> {
    for (const host of hosts)
      await waitFor(
        `${host.name} to be back at the server`,
        async () => (await this.http(host, "GET", "/v1/kv/?keys")).status < 500 || undefined,
      );
  }

  /** Leases of the host's containers. Omits the address of the node itself, which it allocates when it first uses VXLAN. */
  async leases(host: Host): Promise<readonly ContainerLease[]> {
    const { body } = await this.http(host, "GET", "/v1/heddle/leases");
    return (JSON.parse(body) as ContainerLease[]).filter(({ owner }) => owner.containerId !== "heddle:node");
  }

  async registered(host: Host, service: Readonly<Record<string, unknown>>): Promise<void> {
    const { status, body } = await this.http(host, "PUT", "/v1/agent/service/register", service);
    if (status !== 200) throw new Error(`register on ${host.name}: ${status} ${body}`);
  }

  /** Waits until each of the hosts answers the name with exactly these addresses. */
  async resolves(
    name: string,
    addresses: readonly string[],
    hosts: readonly Host[] = this.hosts,
    timeoutMs = deadlineMs,
  ): Promise<void> {
    const expected = addresses.toSorted().join(" ");
    for (const host of hosts)
      await waitFor(
        `${name} on ${host.name} to be "${expected}"`,
        () => this.dig(host, name).join(" ") === expected || undefined,
        timeoutMs,
      );
  }

  /** Like `resolves` for a change that the barrier covers: waits for the barrier, and then asks each host once. */
  async resolvesAfterBarrier(
    name: string,
    addresses: readonly string[],
    hosts: readonly Host[] = this.hosts,
  ): Promise<void> {
    const [first] = hosts;
    if (!first) throw new Error(`no host to ask for ${name}`);
    await allApplied(first);
    const expected = addresses.toSorted().join(" ");
    for (const host of hosts) {
      const found = this.dig(host, name).join(" ");
      if (found !== expected)
        throw new Error(`after the barrier, ${name} on ${host.name} is "${found}" instead of "${expected}"`);
    }
  }

  /** Waits for the barrier, and returns the IPv4 service address from the host's DNS. @throws if there is none */
  async serviceAddress(host: Host, service: string): Promise<string> {
    await allApplied(host);
    // The first lookup of a name asks a server, for which the agent allows 2 s and the distance.
    const { stdout } = this.digWhole(host, "+time=5", `${service}.virtual.consul`);
    const [, address] = /\sIN\s+A\s+([\d.]+)$/m.exec(stdout) ?? [];
    if (!address)
      throw new Error(`after the barrier, ${host.name} has no address of the service ${service}:\n${stdout}`);
    return address;
  }

  async dispose(): Promise<void> {
    await this.fabric.dispose();
    await this.lab.dispose();
  }

  #install(host: Host): void {
    const { binDir, confDir } = host;
    const folders = ["--bin-dir", binDir, "--conf-dir", confDir];
    this.fabric.ask(host, "cni", "install", "--network", network, "--with-status", ...folders);
    this.#runtimes.set(host, new CniRuntime({ binDirs: [binDir], conf: confDir, enter: host.enter }));
  }
}

/** Returns the lines that are in only one of the two lists. */
export function difference(before: readonly string[], after: readonly string[]): string[] {
  return [
    ...before.filter((line) => !after.includes(line)).map((line) => `- ${line}`),
    ...after.filter((line) => !before.includes(line)).map((line) => `+ ${line}`),
  ];
}

export function addressesOf({ ips = [] }: CniResult): string[] {
  return ips.map(({ address }) => address.split("/")[0] ?? "");
}

export function ipv4Of(result: CniResult): string {
  const ipv4 = addressesOf(result).find((ip) => ip.includes("."));
  if (!ipv4) throw new Error(`expected an IPv4 address among ${JSON.stringify(result.ips)}`);
  return ipv4;
}

function parseHttp(text: string): HttpAnswer {
  const [head = "", ...rest] = text.split("\r\n\r\n");
  const [statusLine = "", ...lines] = head.split("\r\n");
  const headers = lines.map(
    (line) =>
      [line.slice(0, line.indexOf(":")).toLowerCase(), line.slice(line.indexOf(":") + 1).trim()] as const,
  );
  return {
    status: Number(statusLine.split(" ")[1]),
    headers: Object.fromEntries(headers),
    body: rest.join("\r\n\r\n"),
  };
}
