/**
 * Two fabrics in one `AgeingLab`, which share their time. The production fabric has three servers, the node n1, ACLs, HTTPS,
 * an encrypted network, and a link to dc2. dc2 has the only server h1 and the node h2.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { FabricStatus } from "../../../api/index.ts";
import { type Life, lifeOfChain } from "../../../control/trust/certificate-keeper.ts";
import { CniRuntime } from "../cni-runtime.ts";
import { type Background, ready, waitFor } from "../command.ts";
import { freeze } from "../freeze.ts";
import type { Host } from "../host.ts";
import { askApi, componentsOf } from "../local-api.ts";
import { openProduction, type ProductionCluster } from "../production-fabric.ts";
import { launchAgent, launchServer } from "../start.ts";
import { ipv4Of, type Member } from "../test-cluster.ts";
import { AgeingLab } from "./ageing-lab.ts";
import type { Handshake } from "./handshake.ts";

const httpsPort = 8501;
const grpcPort = 8502;
const https = ["--https", `0.0.0.0:${httpsPort}`];

export class AgedFabrics {
  readonly lab: AgeingLab;
  readonly cluster: ProductionCluster;
  readonly h1: Host;
  readonly h2: Host;
  /** Containers on s1 and n1. */
  readonly members: Member[] = [];
  readonly #ofDc2 = new Map<Host, Background>();

  /** @param authorityAgeMs age that the authority of dc2 has when the laboratory begins */
  static async open(authorityAgeMs: number): Promise<AgedFabrics> {
    const lab = new AgeingLab();
    const agent = ({ name }: Host) => ["--no-docker", "--wireguard-go", ...(name === "n1" ? https : [])];
    const fabrics = new AgedFabrics(lab, await openProduction({ lab, agent }));
    try {
      await fabrics.#link(authorityAgeMs);
      await fabrics.#attach();
      return fabrics;
    } catch (error) {
      const logs = fabrics.logs();
      await fabrics.dispose();
      throw new Error(logs, { cause: error });
    }
  }

  private constructor(lab: AgeingLab, cluster: ProductionCluster) {
    this.lab = lab;
    this.cluster = cluster;
    this.h1 = lab.addHost("h1", 2);
    this.h2 = lab.addHost("h2", 2);
  }

  get hosts(): readonly Host[] {
    return [...this.cluster.hosts, this.h1, this.h2];
  }

  get servers(): readonly Host[] {
    return [...this.cluster.fabric.servers, this.h1];
  }

  process(host: Host): Background {
    return this.#ofDc2.get(host) ?? this.cluster.fabric.agent(host);
  }

  /** Sends a signal to Heddle and its etcd. */
  signal(host: Host, signal: "SIGSTOP" | "SIGCONT"): void {
    const etcd = this.cluster.fabric.etcdPid(host);
    this.process(host).kill(signal);
    if (etcd === undefined) return;
    if (signal === "SIGSTOP") freeze(etcd);
    else process.kill(etcd, signal);
  }

  switchOff(host: Host): Promise<void> {
    return this.#ofDc2.get(host)?.killHard() ?? this.cluster.fabric.kill(host);
  }

  async switchOn(host: Host, ...options: readonly string[]): Promise<void> {
    if (this.cluster.hosts.includes(host)) return void (await this.cluster.startAgent(host));
    const common = ["--datacenter", "dc2", "--no-docker", ...https, ...options];
    const started =
      host === this.h1
        ? launchServer(host, {
            role: "up",
            options: ["--node", host.name, "--default-pool", "10.72.0.0/16", ...common],
          })
        : launchAgent(host, { servers: [this.h1], options: common });
    this.#ofDc2.set(host, started);
    await ready(started);
  }

  /** Connects from the host, with the certificate in the file `identity` if one is given. */
  handshakes(from: Host, addresses: readonly string[], identity = ""): Handshake[] {
    const program = join(import.meta.dirname, "handshake.ts");
    return JSON.parse(from.run([process.execPath, program, identity, ...addresses])) as Handshake[];
  }

  identityFile(host: Host): string {
    return join(host.dataDir, "identity/identity.json");
  }

  /** Returns the names of the certificates that are not valid now, or end within `leftMinMs`. */
  unfitCertificates(leftMinMs: number): string[] {
    const { h1, h2, cluster } = this;
    const listeners = [
      ...this.hosts.map(({ address }) => `${address}:${httpsPort}`),
      ...this.servers.map(({ address }) => `${address}:${grpcPort}`),
    ];
    const ofNode = (host: Host) =>
      lifeOfChain((JSON.parse(readFileSync(this.identityFile(host), "utf8")) as { chain: string }).chain);
    const ofLink = (host: Host) => {
      const [link] = askApi<{ certificateUntilMs: number }[]>(host, "links");
      const toMs = link?.certificateUntilMs ?? 0;
      return { fromMs: toMs - 25 * 3600_000, toMs };
    };
    const lives: (readonly [string, Life])[] = [
      ...this.handshakes(h2, listeners).map((shown) => [shown.address, shown] as const),
      ...[cluster.host("n1"), h2].map((host) => [host.name, ofNode(host)] as const),
      ...cluster.fabric.servers.map((host) => [`link on ${host.name}`, ofLink(host)] as const),
    ];
    const nowMs = this.lab.wallMs(h1);
    return lives
      .filter(([, { fromMs, toMs }]) => fromMs > nowMs || toMs < nowMs + leftMinMs)
      .map(([name]) => name);
  }

  /** Returns the problems that the status of either fabric or of any host shows. */
  problems(): string[] {
    const ofFabrics = [this.cluster.host("s1"), this.h1].flatMap(
      (host) => askApi<FabricStatus>(host, "status/fabric").problems,
    );
    const rows = this.hosts.flatMap((host) =>
      componentsOf(host)
        .filter(({ state }) => state === "degraded" || state === "failed")
        .map(({ name, summary }) => `${host.name} ${name}: ${summary}`),
    );
    return [...rows, ...ofFabrics.map(({ code, summary }) => `${code}: ${summary}`)];
  }

  /** Waits a minute at most until all certificates are valid, no status has a problem, and writes and packets pass. */
  async well(when: string, isExpected = (_problem: string) => false): Promise<void> {
    const [near, far] = this.members as [Member, Member];
    await waitFor(
      `all to be well ${when}`,
      async () => {
        const problems = this.problems().filter((problem) => !isExpected(problem));
        if (problems.length > 0) throw new Error(problems.join("\n"));
        for (const host of this.hosts) {
          const token = host.token ?? this.cluster.fabric.adminToken;
          const header = this.#ofDc2.has(host) ? [] : ["--oauth2-bearer", token];
          host.run(["curl", "-sSf", "-m5", "-XPUT", ...header, "http://127.0.0.1:8500/v1/kv/well"]);
        }
        near.container.run(["ping", "-c1", "-W1", far.ipv4]);
        // This check starts Node, which costs more than all the others.
        const unfit = this.unfitCertificates(0);
        if (unfit.length > 0) throw new Error(`these certificates are not valid: ${unfit.join(", ")}`);
        return true;
      },
      60_000,
    );
  }

  logs(): string {
    const ofDc2 = [...this.#ofDc2].map(([{ name }, { stderr }]) => `── ${name}\n${stderr}`);
    return [this.cluster.fabric.logs(), ...ofDc2].join("\n");
  }

  dispose(): Promise<void> {
    return this.cluster.dispose();
  }

  async #link(authorityAgeMs: number): Promise<void> {
    const { h1, h2, lab, cluster } = this;
    const token = (body: object) => askApi<{ token: string }>(h1, "tokens", { body }).token;
    await lab.move([h1], { wallMs: -authorityAgeMs });
    await this.switchOn(h1);
    token({});
    await this.switchOff(h1);
    await lab.move([h1], { wallMs: authorityAgeMs });
    await this.switchOn(h1);
    await this.switchOn(h2, "--join-token", token({}));
    const web = JSON.stringify({ Name: "web", Address: h1.address, Port: 80 });
    h1.run(["curl", "-sSf", "-XPUT", "-d", web, "http://127.0.0.1:8500/v1/agent/service/register"]);
    h1.run(h1.heddle("export", "add", "web"));
    const forLink = JSON.parse(h1.run(h1.heddle("token", "create", "--datacenter", "dc1", "--json")));
    const server = `${h1.address}:${grpcPort}`;
    cluster.fabric.ask(
      cluster.host("s1"),
      "link",
      "add",
      "dc2",
      "--server",
      server,
      "--token",
      forLink.token,
    );
  }

  async #attach(): Promise<void> {
    const { cluster } = this;
    cluster.fabric.ask(
      cluster.host("s1"),
      "network",
      "create",
      "secret",
      "--pool",
      "10.91.0.0/16",
      "--encrypt",
    );
    for (const host of [cluster.host("s1"), cluster.host("n1")]) {
      const directories = ["--bin-dir", host.binDir, "--conf-dir", host.confDir];
      cluster.fabric.ask(host, "cni", "install", "--network", "secret", ...directories);
      const runtime = new CniRuntime({ binDirs: [host.binDir], conf: host.confDir, enter: host.enter });
      const container = cluster.container(host);
      const result = await waitFor("an address", () => runtime.add(container.attachment));
      this.members.push({ host, container, result, ipv4: ipv4Of(result) });
    }
  }
}
