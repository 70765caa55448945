/**
 * A fabric with a LAN that only two of its nodes are on. The router does not forward to that LAN.
 *
 *     s1, s2 ── eth1: 10.0.5.0/24, fd05::/64 ── db (no Heddle)
 *     s1, s2, near ── segment 1 ── router ── segment 2 ── far
 */
import { join } from "node:path";
import type { ComponentStatus } from "../../api/index.ts";
import { allApplied } from "./barrier.ts";
import { CniRuntime } from "./cni-runtime.ts";
import { type Background, ready, waitFor } from "./command.ts";
import type { Container } from "./container.ts";
import { AnyRelayFabric } from "./fabric.ts";
import type { Host } from "./host.ts";
import { componentsOf } from "./local-api.ts";
import type { Question } from "./source-echo.ts";
import { addressesOf, TestCluster } from "./test-cluster.ts";

export const lan = {
  range4: "10.0.5.0/24",
  range6: "fd05::/64",
  db4: "10.0.5.100",
  db6: "fd05::100",
} as const;
export const echoPort = 5432;

type Caller = Pick<Container, "runAsync">;

export interface Client {
  readonly container: Container;
  readonly ipv4: string;
  readonly ipv6: string;
}

const program = [process.execPath, join(import.meta.dirname, "source-echo.ts")];

export async function serveSources(place: Pick<Container, "start">): Promise<Background> {
  const server = place.start([...program, "serve", `${echoPort}`]);
  await ready(server);
  return server;
}

export function askCommand(host: string, more: Partial<Question> = {}): string[] {
  return [...program, "ask", JSON.stringify({ host, port: echoPort, ...more })];
}

/** Returns the address and port that a server of `serveSources` sees; undefined without an answer. */
export async function seenBy(from: Caller | Host, address: string, more: Partial<Question> = {}) {
  const { status, stdout, stderr } = await from.runAsync(askCommand(address, more));
  if (status !== 0) throw new Error(stderr);
  const [ip, port] = stdout.trim().split(" ");
  return ip ? { ip, port: Number(port) } : undefined;
}

export async function sourceAt(from: Caller | Host, address: string): Promise<string | undefined> {
  return (await seenBy(from, address))?.ip;
}

/** Waits until the server sees the client under this address. */
export function comesFrom(from: Caller | Host, address: string, source: string, timeoutMs?: number) {
  return waitFor(
    `${address} to see ${source}`,
    async () => (await sourceAt(from, address)) === source,
    timeoutMs,
  );
}

const sessionCommand = [process.execPath, join(import.meta.dirname, "idle-session.ts")];
const sessionPort = "7001";

/** A server with idle connections. */
export class Sessions {
  readonly #server: Background;
  #opened = 0;

  static async serve(place: Pick<Container, "start">): Promise<Sessions> {
    const server = place.start([...sessionCommand, "serve", sessionPort]);
    await ready(server);
    return new Sessions(server);
  }

  private constructor(server: Background) {
    this.#server = server;
  }

  async open(from: Pick<Container, "start">, address: string) {
    const name = `session ${this.#opened++}`;
    const client = from.start([...sessionCommand, "open", address, sessionPort, name]);
    const lines = () => client.stdout.split("\n").slice(0, -1);
    const line = (index: number) => waitFor(`an answer in ${name} to ${address}`, () => lines()[index]);
    return {
      /** The address under which the server sees the client. */
      source: await line(0),
      /** Returns that address again, or `ended`. */
      ask: () => {
        const { length } = lines();
        if (lines().includes("ended")) return Promise.resolve("ended");
        client.kill("SIGUSR2");
        return line(length);
      },
      clientReset: () => waitFor(`the client of ${name} to get a reset`, () => lines().includes("ended")),
      serverReset: () =>
        waitFor(`the server of ${name} to get a reset`, () => this.#server.stdout.includes(`${name} ended`)),
    };
  }
}

export type Session = Awaited<ReturnType<Sessions["open"]>>;

export function gatewayOf(host: Host): string | undefined {
  const details = routesRow(host)?.details as { routes: readonly { gateway?: string }[] } | undefined;
  return details?.routes[0]?.gateway;
}

export function routesRow(host: Host, name = "routes"): ComponentStatus | undefined {
  return componentsOf(host).find((each) => each.name === name);
}

/** Attaches a new container to any network of the cluster, or gives the container `to` a second interface. */
export async function attachTo(
  cluster: TestCluster,
  host: Host,
  network: string,
  to?: Container,
): Promise<Client> {
  const conf = join(host.confDir, network);
  cluster.fabric.ask(
    host,
    "cni",
    "install",
    "--network",
    network,
    "--bin-dir",
    host.binDir,
    "--conf-dir",
    conf,
  );
  const container = to ?? cluster.container(host);
  const runtime = new CniRuntime({ binDirs: [host.binDir], conf, enter: host.enter });
  const [ipv4 = "", ipv6 = ""] = addressesOf(
    await runtime.add({ ...container.attachment, ifname: to ? "eth1" : "eth0" }),
  ).toSorted();
  return { container, ipv4, ipv6 };
}

export class RoutedSite {
  readonly cluster: TestCluster;
  readonly db: Host;

  static async open(
    agentOptions: readonly string[] = [],
    relay?: string,
    more: Readonly<Record<string, number>> = {},
  ): Promise<RoutedSite> {
    const hosts = { near: 1, s1: 1, s2: 1, far: 2, ...more };
    const agent = ({ name }: Host) => [
      ...agentOptions,
      "--no-docker",
      ...(name === relay ? ["--relay"] : []),
    ];
    return new RoutedSite(await TestCluster.openWith({ hosts, agent }, (first) => new AnyRelayFabric(first)));
  }

  private constructor(cluster: TestCluster) {
    this.cluster = cluster;
    const { lab } = cluster;
    this.db = lab.addHost("db", 5);
    const number = (host: Host, link: string, last: number) => {
      host.run(["ip", "address", "add", `10.0.5.${last}/24`, "dev", link]);
      host.run(["ip", "address", "add", `fd05::${last}/64`, "dev", link, "nodad"]);
    };
    number(this.db, "eth0", 100);
    for (const last of [1, 2]) {
      const gateway = cluster.host(`s${last}`);
      lab.addUplink(gateway, "eth1", 5);
      gateway.run(["sysctl", "-qw", "net.ipv6.conf.eth1.keep_addr_on_down=1"]);
      number(gateway, "eth1", last);
    }
  }

  /** Runs a command on the server's host, waits until all nodes have the change, and returns the output. */
  async change(line: string): Promise<string> {
    const host = this.cluster.host("near");
    const output = host.run(host.heddle(...line.split(" ")));
    await allApplied(host);
    return output;
  }

  attach(host: string, network: string, to?: Container): Promise<Client> {
    return attachTo(this.cluster, this.cluster.host(host), network, to);
  }
}
