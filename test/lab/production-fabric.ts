/**
 * The fabric that docs/guides/servers.md builds: three machines with `heddle up` over the etcd that Heddle runs, and plain
 * nodes, with TLS and ACLs.
 *
 *     const cluster = await openProduction();      // s1, s2, s3, and the node n1 behind a router
 *     const web = await cluster.attach(cluster.host("n1"));
 *     await cluster.fabric.kill(cluster.host("s1"));
 *
 * A host with a `publicAddress`, as in a `DistantLab`, gets it as a setting, and the others join through it.
 *
 * The machines have no systemd, so this module takes the steps of `heddle init` and `heddle join`. Each process has its own
 * host name, machine id and /etc/heddle. test/long/production.test.ts compares the settings with those of the real commands.
 */
import { randomBytes, randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import type { ServerList } from "../../api/index.ts";
import { cidrFromIp, parseIp } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { sendSignal } from "../../base/process/index.ts";
import { stopEtcd } from "../../daemon/server/replication/member/member-host.ts";
import { anonymousTokenId } from "../../registry/index.ts";
import { type Background, ready, waitFor } from "./command.ts";
import { LabFabric } from "./fabric.ts";
import { etcdPidOf, hasRecordedVoters } from "./grown-fabric.ts";
import { heddleCommand } from "./heddle.ts";
import type { Host } from "./host.ts";
import { askApi, componentsOf } from "./local-api.ts";
import { type ClusterSpec, TestCluster } from "./test-cluster.ts";

export interface ProductionSpec extends Partial<ClusterSpec> {
  /** Name of each host → its segment. The first ones are the servers. */
  readonly hosts?: ClusterSpec["hosts"];
  /** An odd number; default 3. */
  readonly serverCount?: number;
  /** The `heddle` command that all machines start with, such as that of the previous release. */
  readonly program?: string;
}

export type ProductionCluster = TestCluster<ProductionFabric>;

const ofNewNode = { "fast-path": "true" };
const furtherServer = { grpc: "[::]:8502", acl: "deny", https: "0.0.0.0:8501", ...ofNewNode };

/** The content of /etc/heddle/heddle.yaml on each kind of machine, at the end of the guide. */
export const productionSettings = {
  firstServer: {
    ...furtherServer,
    "acl-initial-token-file": "/etc/heddle/admin.token",
    "default-pool": "10.80.0.0/18 fd80::/64",
  },
  furtherServer,
  node: (firstServer: string) => ({ server: `${firstServer}:8502`, ...ofNewNode }),
};

/** `$0` is the host's name, and `$1` the folder that lies over /etc. Containers that are created later stay visible. */
const becomeMachine =
  'echo "$0" >/proc/sys/kernel/hostname; mount -t overlay -o "lowerdir=$1:/etc" machine /etc; shift; exec "$@"';
const ownMachine = ["unshare", "--uts", "--mount", "--propagation", "slave", "sh", "-ec", becomeMachine];

/** Each site of a `DistantLab` has a /26 of public addresses. */
const siteOf = ({ publicAddress }: Host) => publicAddress && cidrFromIp(parseIp(publicAddress), 26);

/** Resolves when all servers vote, every agent is connected, and the network `demo` exists. */
export function openProduction({
  program,
  serverCount,
  ...spec
}: ProductionSpec = {}): Promise<ProductionCluster> {
  const hosts = spec.hosts ?? { s1: 1, s2: 1, s3: 1, n1: 2 };
  return TestCluster.openWith(
    { ...spec, hosts },
    (first) => new ProductionFabric(first, program, serverCount),
  );
}

export class ProductionFabric extends LabFabric {
  declare readonly adminToken: string;
  /** The `heddle` command of each machine's next start, where it differs from that of the first start. */
  readonly programs = new Map<Host, string>();
  readonly #program: readonly string[];
  readonly #serverCount: number;
  readonly #processes = new Map<Host, Background>();
  readonly #started: (readonly [name: string, process: Background])[] = [];
  #servers: readonly Host[] = [];
  #serverOptions: readonly string[] = [];

  constructor(first: Host, program?: string, serverCount = 3) {
    super(first, randomUUID());
    this.#serverCount = serverCount;
    this.#program = program ? [program] : heddleCommand();
  }

  get servers(): readonly Host[] {
    return this.#servers;
  }

  async start(
    hosts: readonly Host[],
    serverOptions: readonly string[],
    agentOptions: (host: Host) => readonly string[],
  ): Promise<void> {
    const serverCount = this.#serverCount;
    if (hosts.length < serverCount) throw new Error(`a production fabric needs ${serverCount} hosts`);
    this.#servers = hosts.slice(0, serverCount);
    this.#serverOptions = serverOptions;
    for (const host of this.#servers) await this.startAgent(host, ...agentOptions(host));
    this.#letEverybodyReadNames();
    await Promise.all(hosts.slice(serverCount).map((host) => this.startAgent(host, ...agentOptions(host))));
    await this.whole();
  }

  /** Runs `heddle up` on a server, and `heddle agent` on any other host. A host without data joins first. */
  async startAgent(host: Host, ...options: readonly string[]): Promise<Background> {
    const isServer = this.#servers.includes(host);
    const etc = join(host.dataDir, "..", "etc");
    const joining = existsSync(etc) ? [] : this.#setUp(host, etc, options.includes("--join-token"));
    const role = isServer ? ["up", ...this.#serverOptions] : ["agent"];
    const places = ["--data-dir", host.dataDir, "--run-dir", host.runDir, "--json"];
    const program = this.programs.get(host) ?? this.#program;
    const process = host.start(
      [...ownMachine, host.name, etc, program, ...role, ...places, ...joining, ...options].flat(),
    );
    this.#processes.set(host, process);
    this.#started.push([host.name, process]);
    await ready(process);
    return process;
  }

  agent(host: Host): Background {
    const process = this.#processes.get(host);
    if (!process) throw new Error(`Heddle was not started on ${host.name}`);
    return process;
  }

  /** Returns the process id of a server's member of etcd, while it runs. */
  etcdPid(host: Host): number | undefined {
    return etcdPidOf(host);
  }

  /** Kills Heddle and its etcd on the host. The kernel keeps its routes, and `cluster.startAgent` brings both back. */
  async kill(host: Host): Promise<void> {
    await this.agent(host).killHard();
    const pid = etcdPidOf(host);
    if (pid !== undefined) sendSignal(pid, "SIGKILL");
  }

  /** Makes a killed host an empty machine, which joins at its next start. */
  wipe({ dataDir, runDir }: Host): void {
    rmSync(join(dataDir, "../etc"), { recursive: true });
    for (const folder of [dataDir, runDir])
      for (const name of readdirSync(folder)) rmSync(join(folder, name), { recursive: true });
  }

  /** Rewrites a server's /etc/heddle/heddle.yaml, where undefined removes a key. It applies from the next start on. */
  configure(host: Host, changes: Readonly<Record<string, unknown>>): void {
    const file = join(host.dataDir, "../etc/heddle/heddle.yaml");
    writeFileSync(file, stringify({ ...parse(readFileSync(file, "utf8")), ...changes }));
  }

  /** Waits until each server reports that the fabric survives the loss of a minority of them. */
  async whole(): Promise<void> {
    for (const host of this.#servers)
      await waitFor(
        `${this.#serverCount} voters on ${host.name}`,
        () =>
          askApi<ServerList>(host, "servers").lossesSurvived === (this.#serverCount - 1) / 2 &&
          hasRecordedVoters(componentsOf(host), this.#serverCount),
      );
  }

  logs(): string {
    return this.#started.map(([name, { stderr }]) => `── ${name}\n${stderr}`).join("\n");
  }

  override async dispose(): Promise<void> {
    for (const host of this.#processes.keys()) await this.kill(host);
    for (const { dataDir } of this.#servers) await stopEtcd(join(dataDir, "etcd"), systemClock);
  }

  /** Writes the machine's files, and returns the options of its first start. */
  #setUp(host: Host, etc: string, hasToken: boolean): string[] {
    const isFirst = this.#processes.size === 0;
    const isServer = this.#servers.includes(host);
    const { firstServer, furtherServer, node } = productionSettings;
    const admitting = this.#servers.find((server) => this.#processes.get(server)?.running) ?? host;
    const { publicAddress = admitting.address } = admitting;
    // A site may have no hairpin.
    const isNeighbour = host.publicAddress !== undefined && siteOf(host) === siteOf(admitting);
    const address = isNeighbour ? admitting.address : publicAddress;
    const settings = {
      ...(isFirst ? firstServer : isServer ? furtherServer : node(address)),
      ...(host.publicAddress && { "public-address": host.publicAddress, ...(isServer && { relay: "true" }) }),
    };
    mkdirSync(join(etc, "heddle"), { recursive: true });
    writeFileSync(join(etc, "machine-id"), `${randomBytes(16).toString("hex")}\n`);
    writeFileSync(join(etc, "heddle/heddle.yaml"), stringify(settings));
    if (isFirst) {
      writeFileSync(join(etc, "heddle/admin.token"), `${this.adminToken}\n`, { mode: 0o600 });
      return [];
    }
    if (!isServer) host.token = this.adminToken;
    if (hasToken) return [];
    const body = isServer ? { role: "server" } : {};
    const { token } = askApi<{ token: string }>(admitting, "tokens", { body });
    return [...(isServer ? ["--server", `${address}:8502`] : []), "--join-token", token];
  }

  /** Lets tests read the catalog without a token. The DNS of the previous release needs these rights too. */
  #letEverybodyReadNames(): void {
    const rights = JSON.stringify({ TemplatedPolicies: [{ TemplateName: "builtin/dns" }] });
    const url = `http://127.0.0.1:8500/v1/acl/token/${anonymousTokenId}`;
    this.serverHost.run([
      "curl",
      "-sS",
      "--fail-with-body",
      "-XPUT",
      "--oauth2-bearer",
      this.adminToken,
      "-d",
      rights,
      url,
    ]);
  }
}
