/**
 * The basic workflow on the host under test, `own`, step by step as an operator does it: `heddle up` there,
 * an agent on the ordinary host `other` of the same segment, containers on both; or the other way round. A
 * client behind the router holds a connection to `own` all the time, as an SSH session does.
 */
import { CniRuntime } from "../lab/cni-runtime.ts";
import { type Background, type Finished, ready, waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { launchAgent, launchServer } from "../lab/start.ts";
import { ipv4Of } from "../lab/test-cluster.ts";

/** A container with its address. */
export interface Guest {
  readonly container: Container;
  readonly ipv4: string;
}

export interface Doctored {
  readonly status: number;
  readonly obstacles: readonly { readonly check: string; readonly summary: string; readonly cure: string }[];
}

const webPort = 8080;
const sshPort = 22;

export interface TrialOptions {
  /** The client's network. Its first address is the router's. */
  readonly client?: string;
  /** The server is on the other host, and `own` joins it. */
  readonly ownJoins?: boolean;
}

export class Trial {
  readonly lab = new Lab();
  readonly own: Host;
  readonly other: Host;
  readonly client: Host;
  #session: Background | undefined;
  #up: Background | undefined;
  #agent: Background | undefined;
  readonly #runtimes = new Map<Host, CniRuntime>();
  #guests = 0;

  readonly #server: Host;
  readonly #joining: Host;

  constructor({ client = "198.51.100.0/24", ownJoins = false }: TrialOptions = {}) {
    this.own = this.lab.addHost("own", 1, { root: true });
    this.other = this.lab.addHost("other", 1);
    this.client = this.lab.addOutsider("client", client);
    [this.#server, this.#joining] = ownJoins ? [this.other, this.own] : [this.own, this.other];
  }

  /** Opens the client's connection. */
  async connect(): Promise<void> {
    this.own.start(["busybox", "nc", "-ll", "-p", `${sshPort}`, "-e", "cat"]);
    // Only commands that bash has built in: a pipeline would outlive its shell, and so the test.
    const typing = `exec 3<>/dev/tcp/${this.own.address}/${sshPort}
      for i in {1..9000}; do echo $i >&3; read -r echoed <&3 || exit; echo $echoed; read -t 0.1 <&3; done`;
    const listens = ["sh", "-c", `ss -Hltn 'sport = :${sshPort}' | grep -q LISTEN`];
    await waitFor("the host to listen", () => this.own.tryRun(listens).status === 0 || undefined);
    this.#session = this.client.start(["bash", "-c", typing]);
    await this.connectionWorks();
  }

  /** Checks that the client's connection still echoes data. */
  async connectionWorks(): Promise<void> {
    const before = this.#session?.stdout.length ?? 0;
    await waitFor("the client's connection to echo data", () => {
      if (!this.#session?.running) throw new Error(`it ended: ${this.#session?.stderr}`);
      return this.#session.stdout.length > before || undefined;
    });
  }

  /** Starts the server's host, without an agent elsewhere. */
  async up(...options: readonly string[]): Promise<void> {
    const host = this.#server;
    this.#up = launchServer(host, {
      role: "up",
      grpc: "0.0.0.0:8502",
      options: ["--node", host.name, ...options],
    });
    await ready(this.#up);
  }

  /** The second host joins. */
  async join(): Promise<void> {
    const server = this.#server;
    const host = this.#joining;
    const { token } = JSON.parse(server.run(server.heddle("token", "create", "--json"))) as { token: string };
    this.#agent = launchAgent(host, { servers: [server], token });
    await ready(this.#agent);
  }

  doctor(...options: readonly string[]): Doctored {
    const { own } = this;
    const command = own.heddle("doctor", "--data-dir", own.dataDir, "--json", ...options);
    const { status, stdout, stderr } = own.tryRun(command);
    if (stdout === "") throw new Error(`heddle doctor: status ${status}\n${stderr}`);
    return { status, ...(JSON.parse(stdout) as Omit<Doctored, "status">) };
  }

  /** A container of the default network that serves HTTP. */
  async guest(host: Host): Promise<Guest> {
    const container = host.addContainer(`g${this.#guests++}`);
    const result = await this.#runtime(host).add(container.attachment);
    container.serveHttp(webPort, this.lab.directory);
    return { container, ipv4: ipv4Of(result) };
  }

  /** Waits until one container gets an answer from another one. */
  async reaches(from: Guest, to: Guest): Promise<void> {
    const get = ["curl", "-sS", "-o", "/dev/null", "-m", "2", `http://${to.ipv4}:${webPort}/`];
    await this.#succeeds(`${from.ipv4} to reach ${to.ipv4}`, () => from.container.runAsync(get));
  }

  /** Waits until the name resolves through the DNS listener that containers use. */
  async resolves(name: string, { container }: Guest): Promise<void> {
    const dig = ["dig", "+short", "+tries=1", "+time=2", "@169.254.1.1", name];
    await this.#succeeds(`${name} to resolve in a container`, async () => {
      const found = await container.runAsync(dig);
      return /^[0-9a-f.:]+$/m.test(found.stdout) ? found : { ...found, status: 1 };
    });
  }

  /** The second host joins, containers of both hosts reach each other and find names, and the client stays connected. */
  async works(): Promise<readonly [one: Guest, two: Guest, remote: Guest]> {
    const { own, other } = this;
    await this.join();
    const guests = [await this.guest(own), await this.guest(own), await this.guest(other)] as const;
    const [one, two, remote] = guests;
    await this.reaches(one, two);
    await this.reaches(one, remote);
    await this.reaches(remote, one);
    await this.resolves("other.node.consul", one);
    await this.connectionWorks();
    await this.#succeeds("the host to be ready", () => own.runAsync(own.heddle("status", "--ready")));
    return guests;
  }

  /** Stops Heddle and removes it from both hosts. */
  async leave(): Promise<void> {
    for (const host of [this.#joining, this.#server]) {
      for (const container of host.containers) await container.dispose();
      await host.runAsync(host.heddle("down", "--purge", "--yes", "--data-dir", host.dataDir));
    }
  }

  /** Returns the processes' standard error, for a failing test. */
  logs(): string {
    return [this.#up, this.#agent].map((each) => each?.stderr ?? "").join("\n──\n");
  }

  dispose(): Promise<void> {
    return this.lab.dispose();
  }

  #runtime(host: Host): CniRuntime {
    const known = this.#runtimes.get(host);
    if (known) return known;
    const places = ["--bin-dir", host.binDir, "--conf-dir", host.confDir];
    host.run(host.heddle("cni", "install", ...places));
    const runtime = new CniRuntime({ binDirs: [host.binDir], conf: host.confDir, enter: host.enter });
    this.#runtimes.set(host, runtime);
    return runtime;
  }

  async #succeeds(what: string, attempt: () => Promise<Finished>): Promise<void> {
    await waitFor(what, async () => {
      const { status, stdout, stderr } = await attempt();
      if (status !== 0) throw new Error(`${stdout}${stderr}`);
      return true;
    });
  }
}
