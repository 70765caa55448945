/**
 * A fabric with a network of each backend in both families, and a machine beside it, for source-walk.ts.
 *
 * h1, h2 and `beside` share a link. `beside` has a second link to h2, which no other node is on. h3 is behind the router,
 * and has other ports for VXLAN and WireGuard.
 */
import { expect } from "vitest";
import type { Family } from "../../base/addr/index.ts";
import { type BackendName, backendNames } from "../../overlay/index.ts";
import type { SourceRowName } from "../../overlay/nft/source-table.ts";
import { waitFor } from "./command.ts";
import type { Container } from "./container.ts";
import { type Datagram, Datagrams } from "./datagrams.ts";
import type { Host } from "./host.ts";
import { countedPackets } from "./rule-counts.ts";
import { TestCluster } from "./test-cluster.ts";

export type Addresses = Readonly<Record<Family, string>>;

export interface Member extends Addresses {
  readonly container: Container;
  readonly netns: string;
}

/** `far` is on h1, the others are on h2. h2 publishes the port of `target` unless the network is internal. */
export interface LabNetwork {
  readonly far: Member;
  readonly near: Member;
  readonly target: Member;
  readonly publishedPort: number;
  readonly unclaimed: Addresses;
}

/** Every container and host echoes datagrams to this port. */
export const port = 9000;
export const otherPorts = { vxlan: 8472, wireguard: 443 } as const;
export const sideLink = { h2: { 4: "10.78.0.1", 6: "fd78::1" }, beside: { 4: "10.78.0.2", 6: "fd78::2" } };

export class SourceLab {
  readonly cluster: TestCluster;
  readonly h1: Host;
  readonly h2: Host;
  readonly h3: Host;
  readonly beside: Host;
  readonly datagrams = new Datagrams();
  readonly #networks = new Map<string, Promise<LabNetwork>>();
  readonly #services = new Map<string, Promise<string>>();

  static async open(): Promise<SourceLab> {
    const others = ["--vxlan-port", `${otherPorts.vxlan}`, "--wireguard-port", `${otherPorts.wireguard}`];
    const agent = ({ name }: Host) => ["--wireguard-go", ...(name === "h3" ? others : [])];
    const lab = new SourceLab(await TestCluster.open({ hosts: { h1: 1, h2: 1, h3: 2 }, agent }));
    lab.cluster.fabric.ask(lab.h1, "bgp", "peer", "add", "mesh", "--mesh", "--node", "h1", "h2");
    for (const backend of backendNames) await lab.network(backend);
    return lab;
  }

  private constructor(cluster: TestCluster) {
    this.cluster = cluster;
    this.h1 = cluster.host("h1");
    this.h2 = cluster.host("h2");
    this.h3 = cluster.host("h3");
    this.beside = cluster.lab.addHost("beside", 1);
    this.h2.run(["ip", "link", "add", "side", "type", "veth", "peer", "side", "netns", this.beside.netns]);
    for (const host of [this.h2, this.beside]) {
      const addresses = host === this.h2 ? sideLink.h2 : sideLink.beside;
      host.run(["ip", "address", "add", `${addresses[4]}/24`, "dev", "side"]);
      host.run(["ip", "address", "add", `${addresses[6]}/64`, "dev", "side", "nodad"]);
      host.run(["ip", "link", "set", "side", "up"]);
      this.datagrams.listen(host, port);
    }
    this.datagrams.listen(this.beside, otherPorts.wireguard);
    for (const family of [4, 6] as const) this.datagrams.listen(this.h2, 7272, sideLink.h2[family]);
  }

  /** Creates the network at its first use, and resolves when it works. `bare` is open and does not masquerade. */
  network(backend: BackendName, kind: "open" | "internal" | "bare" = "open"): Promise<LabNetwork> {
    const name = `${kind}-${backend}`;
    const options = ["--backend", backend, "--policy", kind === "internal" ? kind : "open"];
    // The walk sees only the source rules if no later rule refuses the machine beside the nodes.
    options.push("--routed-clients", "firewall");
    if (kind === "bare") options.push("--no-masquerade");
    const network = this.#networks.get(name) ?? this.#create(name, options, kind !== "internal");
    this.#networks.set(name, network);
    return network;
  }

  async attach(host: Host, network: string, hostPort?: number): Promise<Member> {
    const container = this.cluster.container(host);
    const portMappings = hostPort === undefined ? [] : [{ hostPort, containerPort: port, protocol: "udp" }];
    const { ips = [] } = await this.cluster
      .cniWith(host, { type: "heddle", network, capabilities: { portMappings: true } })
      .add({ ...container.attachment, capabilityArgs: { portMappings } });
    const [ipv4 = "", ipv6 = ""] = ips.map(({ address }) => address.split("/")[0]);
    for (const each of [port, 4789]) this.datagrams.listen(container, each);
    return { container, netns: container.netns, 4: ipv4, 6: ipv6 };
  }

  /** Returns the address of a service with this one instance, whose port it keeps. */
  service(address: string, instancePort: number): Promise<string> {
    const key = `${address} ${instancePort}`;
    const service =
      this.#services.get(key) ?? this.#register(`s${this.#services.size}`, address, instancePort);
    this.#services.set(key, service);
    return service;
  }

  underlay(host: Host): Addresses {
    const [, , segment, number] = host.address.split(".");
    return { 4: host.address, 6: `fd77:0:0:${segment}::${number}` };
  }

  /** The node's own address in a pool. */
  poolAddress(host: Host, family: Family): Promise<string> {
    const show = ["ip", `-${family}`, "-o", "address", "show", "dev", "heddle0", "scope", "global"];
    return waitFor(`the pool address of ${host.name}`, () => /inet6? ([^/]+)/.exec(host.run(show))?.[1]);
  }

  /** Returns a datagram from `beside`, which routes it to h2 by the shared link or by its own. */
  fromBeside(
    source: string | undefined,
    to: string,
    link: "eth0" | "side" = "eth0",
    toPort = port,
  ): Datagram {
    const via = (link === "side" ? sideLink.h2 : this.underlay(this.h2))[to.includes(":") ? 6 : 4];
    if (via !== to) this.beside.run(["ip", "route", "replace", to, "via", via, "dev", link]);
    return { from: this.beside, ...(source !== undefined && { source }), to, port: toPort };
  }

  /** Sends until the datagram arrives, and returns the source address that it had there. */
  async arrives(datagram: Datagram): Promise<string> {
    using sender = this.datagrams.sender(datagram);
    const { source } = await waitFor(`the arrival of ${describe(datagram)}`, () => {
      sender.send();
      return sender.arrival();
    });
    return source;
  }

  async isAnswered(datagram: Datagram): Promise<void> {
    using sender = this.datagrams.sender(datagram);
    await waitFor(`an answer to ${describe(datagram)}`, () => {
      sender.send();
      return sender.isAnswered();
    });
  }

  /** Sends until the rules of that row on h2 count a drop. */
  async isDropped(row: SourceRowName, datagram: Datagram): Promise<void> {
    using sender = this.datagrams.sender(datagram);
    let before = countedPackets(this.h2, row);
    await waitFor(`row ${row} to drop ${describe(datagram)}`, async () => {
      sender.send();
      await new Promise(setImmediate);
      const drops = countedPackets(this.h2, row);
      // A replaced table counts from 0.
      before = Math.min(before, drops);
      return drops > before || sender.arrival();
    });
    expect(sender.arrival(), describe(datagram)).toBeUndefined();
  }

  async dispose(): Promise<void> {
    this.datagrams.close();
    // BIRD and wireguard-go outlive the agents.
    for (const host of [this.h3, this.h2, this.h1])
      await host.runAsync(host.heddle("down", "--purge", "--yes", "--data-dir", host.dataDir));
    await this.cluster.dispose();
  }

  async #create(name: string, options: readonly string[], publishes: boolean): Promise<LabNetwork> {
    // The server draws the pool of its network `default` from 10.112.0.0 upwards.
    const number = 30 + this.#networks.size;
    const pools = [`10.${number}.0.0/17`, `fd00:${number}::/64`];
    this.cluster.fabric.ask(this.h1, "network", "create", name, "--pool", ...pools, ...options);
    const publishedPort = port + number;
    const far = await this.attach(this.h1, name);
    const near = await this.attach(this.h2, name);
    const target = await this.attach(this.h2, name, publishes ? publishedPort : undefined);
    for (const family of [4, 6] as const) await this.isAnswered({ from: far, to: target[family], port });
    const thirds = [1, 2, 3].map((third) => `10.${number}.${third}.`);
    const free = thirds.find((start) => ![far, near].some((member) => member[4].startsWith(start)));
    return { far, near, target, publishedPort, unclaimed: { 4: `${free}9`, 6: `fd00:${number}::1:2:3:4` } };
  }

  async #register(name: string, address: string, instancePort: number): Promise<string> {
    const service = { Name: name, Address: address, Port: instancePort, Meta: { "heddle-virtual": "true" } };
    await this.cluster.registered(this.h2, service);
    const type = address.includes(":") ? "AAAA" : "A";
    // The barrier never ends here, because h3 has no direct path into the networks of that backend.
    return await waitFor(
      `the address of ${name}`,
      () => this.cluster.dig(this.h2, `${name}.virtual.consul`, type)[0],
    );
  }
}

function describe({ from, source = "its own address", to, port: toPort }: Datagram): string {
  return `a datagram of ${from.netns} from ${source} to ${to} port ${toPort}`;
}
