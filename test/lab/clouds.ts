/**
 * Clouds with NAT between them, as network namespaces of the sandbox:
 *
 *     a1 (edge) ─┬─ gateway 198.18.1.2 ─┐                 ┌─ gateway 198.18.2.2 ─┬─ b1 (edge)
 *     a2 ────────┘  10.81.1.0/24        ├─── internet ────┤  10.81.2.0/24        └─ b2
 *
 * The internet routes public addresses only. A gateway masquerades outbound traffic and forwards one TCP and one UDP
 * port to its cloud's edge host, also for clients inside the cloud. It drops all other inbound traffic.
 */
import { basename, join } from "node:path";
import { run, tryRun } from "./command.ts";
import { Host } from "./host.ts";
import { Lab } from "./lab.ts";

/** The ports that a gateway forwards to its edge host. */
export const openPorts = { tcp: 8502, udp: 51872 } as const;

export interface CloudOptions {
  /** `random` picks a source port per destination, which defeats hole punching. Default: `port-preserving`. */
  readonly nat?: "port-preserving" | "random";
  /** First three octets of the private /24. Two clouds may use the same. Default: 10.81.N. */
  readonly subnet?: string;
}

export class Clouds {
  readonly #lab = new Lab();
  readonly #clouds: Cloud[] = [];
  readonly directory = this.#lab.directory;
  /** The router between the gateways. */
  readonly internet = this.#lab.router;

  constructor() {
    const input = `table ip cuts {
      set pairs { type ipv4_addr . ipv4_addr; }
      chain forward { type filter hook forward priority 0; ip saddr . ip daddr @pairs drop; }
    }`;
    this.internet.run(["nft", "-f", "-"], { input });
  }

  /** Adds a cloud with its edge host, which is named `NAME1`. */
  add(name: string, options: CloudOptions = {}): Cloud {
    const cloud = new Cloud(this.#lab, name, this.#clouds.length + 1, options);
    this.#clouds.push(cloud);
    return cloud;
  }

  /** Silently drops all packets between two clouds, or between one cloud and all others. */
  cut(cloud: Cloud, from?: Cloud): void {
    for (const other of from ? [from] : this.#clouds.filter((one) => one !== cloud)) {
      const a = cloud.publicAddress;
      const b = other.publicAddress;
      this.internet.run(["nft", `add element ip cuts pairs { ${a} . ${b}, ${b} . ${a} }`]);
    }
  }

  /** Ends all cuts. */
  heal(): void {
    this.internet.run(["nft", "flush set ip cuts pairs"]);
  }

  async dispose(): Promise<void> {
    for (const cloud of this.#clouds) await cloud.dispose();
    await this.#lab.dispose();
  }
}

export class Cloud {
  readonly name: string;
  readonly gateway: Host;
  readonly publicAddress: string;
  /** The host behind the open ports. Its interface has a private address only. */
  readonly edge: Host;
  readonly #lab: Lab;
  readonly #subnet: string;
  readonly #hosts: Host[] = [];

  constructor(lab: Lab, name: string, number: number, options: CloudOptions) {
    this.name = name;
    this.#lab = lab;
    this.#subnet = options.subnet ?? `10.81.${number}`;
    this.gateway = lab.addOutsider(`${name}-gw`, `198.18.${number}.0/24`);
    this.publicAddress = this.gateway.address;
    this.gateway.run(["sysctl", "-qw", "net.ipv4.ip_forward=1"]);
    // Frames between two hosts of the cloud must not pass the gateway's filter.
    this.gateway.tryRun(["sysctl", "-qw", "net.bridge.bridge-nf-call-iptables=0"]);
    // The fixed MAC address does not change when a host joins.
    ip(this.gateway, [
      "link add lan address 02:81:00:00:00:01 up type bridge",
      `address add ${this.#subnet}.1/24 dev lan`,
    ]);
    this.edge = this.addHost();
    this.gateway.run(["nft", "-f", "-"], { input: this.#gatewayRules(options) });
  }

  get hosts(): readonly Host[] {
    return this.#hosts;
  }

  /** Adds a host that accepts no connections from other clouds: `NAME2`, `NAME3` and so on. */
  addHost(): Host {
    const number = this.#hosts.length + 1;
    const name = `${this.name}${number}`;
    const netns = this.#lab.path(name);
    const address = `${this.#subnet}.${10 + number}`;
    run(["ip", "netns", "add", basename(netns)]);
    const directory = join(this.#lab.directory, name);
    const host = new Host({ name, netns, address, directory, prefix: `${basename(netns)}-` });
    this.#hosts.push(host);
    ip(this.gateway, [`link add p-${name} master lan up type veth peer name eth0 netns ${basename(netns)}`]);
    host.run(["sysctl", "-qw", "net.ipv6.conf.eth0.accept_dad=0"]);
    ip(host, [
      "link set lo up",
      "link set eth0 up",
      `address add ${address}/24 dev eth0`,
      `route add default via ${this.#subnet}.1`,
    ]);
    return host;
  }

  /** Unplugs the cable of a host, or plugs it in again. */
  cable(host: Host, connected: boolean): void {
    ip(this.gateway, [`link set p-${host.name} ${connected ? "up" : "down"}`]);
  }

  async dispose(): Promise<void> {
    for (const host of this.#hosts) {
      await host.dispose();
      tryRun(["ip", "netns", "delete", basename(host.netns)]);
    }
  }

  #gatewayRules({ nat }: CloudOptions): string {
    return `table ip gateway {
      chain inbound {
        type nat hook prerouting priority dstnat;
        ip daddr ${this.publicAddress} tcp dport ${openPorts.tcp} dnat to ${this.edge.address}
        ip daddr ${this.publicAddress} udp dport ${openPorts.udp} dnat to ${this.edge.address}
      }
      chain outbound {
        type nat hook postrouting priority srcnat;
        iifname lan oifname lan masquerade
        oifname eth0 ip saddr ${this.edge.address} masquerade
        oifname eth0 masquerade ${nat === "random" ? "fully-random" : ""}
      }
      chain input {
        type filter hook input priority 0;
        iifname eth0 ct state != { established, related } drop
      }
      chain forward {
        type filter hook forward priority 0; policy drop;
        ct state established,related accept
        ct status dnat accept
        iifname lan ip daddr 198.18.0.0/16 accept
      }
    }`;
  }
}

function ip(host: Host, commands: readonly string[]): void {
  host.run(["ip", "-batch", "-"], { input: `${commands.join("\n")}\n` });
}
