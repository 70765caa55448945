/**
 * A fabric with public addresses, and its outside clients:
 *
 *     h1 (server), h2, neighbour ── LAN 1 ── router (BIRD) ─┬─ LAN 2 ── h3
 *                                                           └─ LAN 3 ── remote
 *
 * h1 and h2 have the router as their BGP peer. Every node runs one container, which answers with the node's name and the
 * client's address.
 */
import { join } from "node:path";
import { BgpRouter } from "./bgp-router.ts";
import { waitFor } from "./command.ts";
import type { Container } from "./container.ts";
import type { Host } from "./host.ts";
import { type Member, TestCluster } from "./test-cluster.ts";

export const who = [process.execPath, join(import.meta.dirname, "who.ts")];
/** Addresses of LAN 1, and addresses that only BGP makes known. */
export const onLan = ["10.77.1.200", "fd77:0:0:1::200"] as const;
export const routed = ["198.51.100.1", "2001:db8:77::1"] as const;
export const publicPort = 80;
const instancePort = 8080;

/** Returns the host's address in the family of `like`. */
export function addressOf(host: Host, like: string): string {
  const [, , segment, number] = host.address.split(".");
  return like.includes(":") ? `fd77:0:0:${segment}::${number}` : host.address;
}

export class PublicLab {
  readonly cluster: TestCluster;
  readonly neighbour: Host;
  readonly remote: Host;
  readonly #members = new Map<string, Member>();

  static async open(): Promise<PublicLab> {
    const ranges = [`${onLan[0]}-10.77.1.202`, onLan[1], "198.51.100.0/30", routed[1]];
    const cluster = await TestCluster.open({
      hosts: { h1: 1, h2: 1, h3: 2 },
      server: ["--public-range", ...ranges],
    });
    try {
      const lab = new PublicLab(cluster);
      await lab.#start();
      return lab;
    } catch (error) {
      await cluster.dispose();
      throw error;
    }
  }

  private constructor(cluster: TestCluster) {
    this.cluster = cluster;
    this.neighbour = cluster.lab.addHost("neighbour", 1);
    this.remote = cluster.lab.addHost("remote", 3);
  }

  member(node: string): Member {
    const member = this.#members.get(node);
    if (!member) throw new Error(`the lab has no node ${node}`);
    return member;
  }

  /** Registers the node's container as a passing instance, whose check has the name of the service. */
  register(node: string, service: string, wished: readonly string[] = [], meta: object = {}): Promise<void> {
    const { host, ipv4, result } = this.member(node);
    const ipv6 = result.ips?.find(({ address }) => address.includes(":"))?.address.split("/")[0];
    return this.cluster.registered(host, {
      Name: service,
      Address: ipv4,
      Port: instancePort,
      TaggedAddresses: { lan_ipv6: { Address: ipv6, Port: instancePort } },
      Meta: {
        "heddle-virtual-advertise": "true",
        "heddle-virtual-advertise-address": wished.join(","),
        "heddle-virtual-ports": `${publicPort}`,
        ...meta,
      },
      Check: { CheckID: service, TTL: "24h", Status: "passing" },
    });
  }

  async setHealth(node: string, service: string, health: "pass" | "fail"): Promise<void> {
    await this.cluster.http(this.cluster.host(node), "PUT", `/v1/agent/check/${health}/${service}`);
  }

  /** Opens one connection, and returns `NODE CLIENT`, or "" without an answer. */
  async ask(client: Host | Container, address: string, port = publicPort): Promise<string> {
    const url = `telnet://${address.includes(":") ? `[${address}]` : address}:${port}`;
    return (await client.runAsync(["curl", "-s", "--connect-timeout", "0.5", "--max-time", "5", url])).stdout;
  }

  /** Waits until one of these nodes answers, and returns the answer. */
  reaches(client: Host | Container, address: string, ...nodes: readonly string[]): Promise<string> {
    return waitFor(`${address} to lead to ${nodes.join(" or ")}`, async () => {
      const answer = await this.ask(client, address);
      if (nodes.includes(answer.split(" ")[0] ?? "")) return answer;
      throw new Error(`the answer was "${answer}"`);
    });
  }

  /** Returns the nodes that have the address on their link. */
  holders(address: string): readonly string[] {
    const has = (host: Host) => host.run(["ip", "-o", "address", "show", "to", address]) !== "";
    return this.cluster.hosts.filter(has).map(({ name }) => name);
  }

  async #start(): Promise<void> {
    const { cluster } = this;
    const session = (node: string) => `protocol bgp ${node} {
      local as 65000; neighbor ${cluster.host(node).address} as 64512; passive; error wait time 1, 1;
      ipv4 { import all; export none; }; ipv6 { import all; export none; };
    }`;
    await BgpRouter.start(cluster.lab.router, { as: 65_000, statements: ["h1", "h2"].map(session) });
    const peer = ["--address", cluster.lab.router.address, "--as", "65000", "--node", "h1", "h2"];
    cluster.fabric.ask(cluster.host("h1"), "bgp", "peer", "add", "tor", ...peer);
    for (const host of cluster.hosts) {
      const member = await cluster.attach(host);
      member.container.start([...who, "serve", host.name, `${instancePort}`]);
      this.#members.set(host.name, member);
    }
  }
}
