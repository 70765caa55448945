/**
 * A fabric with a gateway for WireGuard peers, and a home network behind NAT with machines that run wg-quick.
 *
 *     machines ── NAT ── router ─┬─ h1, the gateway; the router translates its public address
 *                                └─ h2, with the server
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ShownPeer } from "../../features/peers/shown-peer.ts";
import { Cloud } from "./clouds.ts";
import { type Finished, tryRun, waitFor } from "./command.ts";
import type { Container } from "./container.ts";
import type { Host } from "./host.ts";
import { askApi } from "./local-api.ts";
import { addressesOf, TestCluster } from "./test-cluster.ts";

export const publicAddress = "198.18.9.1";
/** Every container and machine answers HTTP there. */
export const webPort = 8080;

interface Place extends Pick<Container, "start" | "run"> {
  runAsync(command: readonly string[]): Promise<Finished>;
}

export interface Reachable {
  readonly place: Place;
  readonly ipv4: string;
  readonly addresses: readonly string[];
}

export interface Machine extends Reachable {
  readonly host: Host;
  readonly link: string;
  readonly path: string;
}

let links = 0;

export class PeerFabric {
  readonly cluster: TestCluster;
  readonly gateway: Host;
  readonly other: Host;
  readonly #home: Cloud;
  readonly #machines: Machine[] = [];

  /** `agent` has further options of both agents. */
  static async open(agent: readonly string[] = [], server: readonly string[] = []): Promise<PeerFabric> {
    const cluster = await TestCluster.open({
      hosts: { h2: 2, h1: 1 },
      server,
      agent: ({ name }) => [
        "--no-docker",
        "--wireguard-go",
        ...(name === "h1" ? ["--public-address", publicAddress] : []),
        ...agent,
      ],
    });
    return new PeerFabric(cluster);
  }

  private constructor(cluster: TestCluster) {
    this.cluster = cluster;
    this.gateway = cluster.host("h1");
    this.other = cluster.host("h2");
    this.#home = new Cloud(cluster.lab, "home", 1, {});
    const translate = `ip daddr ${publicAddress} dnat to ${this.gateway.address}`;
    cluster.lab.router.run([
      "nft",
      `table ip public { chain in { type nat hook prerouting priority dstnat; ${translate}; }; }`,
    ]);
  }

  /** Runs `heddle peer` on the host that is no gateway. */
  peer(...args: readonly string[]): Finished {
    return this.other.tryRun(this.other.heddle("peer", ...args));
  }

  list(): readonly ShownPeer[] {
    return askApi(this.other, "peers");
  }

  /** Adds a peer, and connects a new machine with the file that the command has printed. */
  add(name: string, network: string, ...options: readonly string[]): Machine {
    return this.connect(
      this.other.run(this.other.heddle("peer", "add", name, "--network", network, ...options)),
    );
  }

  connect(file: string, host: Host = this.#home.addHost()): Machine {
    const machine = startTunnel(host, file);
    this.#machines.push(machine);
    serve(host);
    return machine;
  }

  async attach(
    host: Host,
    network = "demo",
    labels: Readonly<Record<string, string>> = {},
  ): Promise<Reachable> {
    const [plugin] = this.cluster.cni(host).list.plugins;
    const args = { cni: { labels: Object.entries(labels).map(([key, value]) => ({ key, value })) } };
    const container = this.cluster.container(host);
    const runtime = this.cluster.cniWith(host, { ...plugin, type: "heddle", network, args });
    const addresses = addressesOf(await runtime.add(container.attachment));
    serve(container);
    return { place: container, addresses, ipv4: addresses[0] ?? "" };
  }

  /** Ends the gateway's agent and everything in its kernel, as a loss of power does. */
  async powerOff(): Promise<void> {
    const { cluster, gateway } = this;
    await cluster.fabric.agent(gateway).killHard();
    deleteTunnels(gateway);
    cluster.lab.resetNetwork(gateway);
  }

  async dispose(): Promise<void> {
    for (const { host, link } of this.#machines) host.tryRun(["ip", "link", "delete", link]);
    for (const host of this.cluster.hosts) {
      await this.cluster.fabric.agent(host).killHard();
      deleteTunnels(host);
    }
    await this.#home.dispose();
    await this.cluster.dispose();
  }
}

export function startTunnel(host: Host, file: string): Machine {
  // wireguard-go has one socket directory for all namespaces.
  const link = `wg${process.pid}x${links++}`;
  const path = join(host.dataDir, `${link}.conf`);
  writeFileSync(path, file, { mode: 0o600 });
  host.run(["wg-quick", "up", path]);
  const addresses = (/^Address = (.*)/m.exec(file)?.[1] ?? "")
    .split(", ")
    .map((each) => each.replace(/\/.*/, ""));
  return { host, place: host, link, path, addresses, ipv4: addresses[0] ?? "" };
}

/** `wireguard-go` would keep the namespaces alive. */
export function deleteTunnels(host: Host): void {
  const namespace = join(host.runDir, "peers.netns");
  for (const enter of [host.enter, ["nsenter", `--net=${namespace}`]])
    for (const link of tryRun([...enter, "ip", "-brief", "link"]).stdout.match(/^heddle(wg|pr)\w+/gm) ?? [])
      tryRun([...enter, "ip", "link", "delete", link]);
  tryRun(["umount", namespace]);
}

/** Answers HTTP on all addresses of the place. */
export function serve(place: Pick<Place, "start">, port = webPort): void {
  place.start(["busybox", "httpd", "-f", "-p", `${port}`, "-h", import.meta.dirname]);
}

/** Tries once, for a second. */
export async function answers(
  from: Pick<Place, "runAsync">,
  address: string,
  port = webPort,
): Promise<boolean> {
  const url = `http://${address.includes(":") ? `[${address}]` : address}:${port}/peer-fabric.ts`;
  return (
    (await from.runAsync(["curl", "-sgfI", "--connect-timeout", "1", "--max-time", "10", url])).status === 0
  );
}

/** Waits until the addresses answer. A client needs up to 20 s to find that its gateway has lost their session. */
export async function reaches(
  from: Pick<Place, "runAsync">,
  addresses: readonly string[],
  port = webPort,
): Promise<void> {
  for (const address of addresses)
    await waitFor(`an answer of ${address}`, () => answers(from, address, port));
}

/** Returns those of the addresses that answer. */
export async function reached(
  from: Pick<Place, "runAsync">,
  addresses: readonly string[],
  port = webPort,
): Promise<string[]> {
  const results = await Promise.all(addresses.map((address) => answers(from, address, port)));
  return addresses.filter((_address, index) => results[index]);
}
