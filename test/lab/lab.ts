/**
 * Hosts and their underlay, as network namespaces of the test sandbox:
 *
 *     segment 1: 10.77.1.0/24          segment 2: 10.77.2.0/24
 *     h1 ─┬─ bridge s1 ── core (router) ── bridge s2 ─┬─ h3
 *     h2 ─┘                                            └─ h4
 *
 * Hosts of one segment share a switch, hosts of two are reached through the router. No route leaves the
 * sandbox. The lab ends with the sandbox, or earlier on `dispose`.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { requireSandbox } from "../world.ts";
import { run, tryRun } from "./command.ts";
import { assertHealthy } from "./health/process-health.ts";
import { Host } from "./host.ts";
import { type HostRoot, openHostRoot } from "./root/host-root.ts";

const core = "core";
let labCount = 0;

export interface LabHostOptions {
  readonly mtu?: number;
  /** A root folder, a host name and services of its own: see root/host-root.ts. */
  readonly root?: boolean;
}

export class Lab {
  readonly directory: string;
  /** The router between the segments. It can also run services that hosts expect behind their gateway. */
  readonly router: Host;
  readonly #prefix: string;
  readonly #hosts: Host[] = [];
  readonly #segments = new Set<number>();

  constructor() {
    requireSandbox();
    this.#prefix = `l${process.pid}x${labCount++}-`;
    this.directory = mkdtempSync(join(tmpdir(), "heddle-lab-"));
    this.#netns(core);
    run([
      "nsenter",
      `--net=${this.path(core)}`,
      "sysctl",
      "-qw",
      "net.ipv4.ip_forward=1",
      "net.ipv6.conf.all.forwarding=1",
    ]);
    this.router = this.#host(core, "10.77.1.1");
  }

  /** Path of a namespace of this lab. */
  path(name: string): string {
    return `/run/netns/${this.#prefix}${name}`;
  }

  /** Creates a host on a segment: its only uplink is `eth0`, with a default route via the router. */
  addHost(name: string, segment: number, options: LabHostOptions = {}): Host {
    const { mtu = 1500, root = false } = options;
    this.#segment(segment, mtu);
    const number = this.#hosts.length + 10;
    this.#connect(name, segment, number, mtu);
    const own = root ? openHostRoot({ hostname: name, netns: this.path(name) }) : undefined;
    const host = this.#host(name, `10.77.${segment}.${number}`, own);
    this.#hosts.push(host);
    return host;
  }

  /** Gives a host of `addHost` an empty network namespace with the same addresses, as a reboot does. */
  resetNetwork(host: Host): void {
    const [, , segment = 0, number = 0] = host.address.split(".").map(Number);
    const [uplink] = JSON.parse(host.run(["ip", "-j", "link", "show", "eth0"])) as [
      { mtu: number; address: string },
    ];
    this.router.run(["ip", "link", "delete", `p-${host.name}`]);
    run(["ip", "netns", "delete", `${this.#prefix}${host.name}`]);
    this.#connect(host.name, segment, number, uplink.mtu);
    host.run(["ip", "link", "set", "eth0", "address", uplink.address]);
  }

  /** Replaces the addresses of a host's uplink by one of a /24 whose router has the first address. Without one, the host has none. */
  renumber(host: Host, address?: string): void {
    host.run(["ip", "address", "flush", "dev", "eth0", "scope", "global"]);
    if (address === undefined) return;
    host.address = address;
    host.run(["ip", "address", "add", `${address}/24`, "dev", "eth0"]);
    host.run(["ip", "route", "replace", "default", "via", address.replace(/\d+$/, "1")]);
    // A DHCP client announces its address, so that no neighbour keeps the previous owner.
    for (const each of [this.router, ...this.#hosts]) each.run(["ip", "neighbour", "flush", "to", address]);
  }

  #connect(name: string, segment: number, number: number, mtu: number): void {
    this.#netns(name);
    const port = `p-${name}`;
    const inCore = ["nsenter", `--net=${this.path(core)}`];
    const inHost = ["nsenter", `--net=${this.path(name)}`];
    run([
      ...inCore,
      "ip",
      "link",
      "add",
      port,
      "mtu",
      `${mtu}`,
      "type",
      "veth",
      "peer",
      "name",
      "eth0",
      "netns",
      `${this.#prefix}${name}`,
      "mtu",
      `${mtu}`,
    ]);
    run([...inCore, "ip", "link", "set", port, "master", `s${segment}`, "up"]);
    run([...inHost, "ip", "addr", "add", `10.77.${segment}.${number}/24`, "dev", "eth0"]);
    run([...inHost, "ip", "-6", "addr", "add", `fd77:0:0:${segment}::${number}/64`, "dev", "eth0", "nodad"]);
    // No duplicate address detection: the host's state must not change by itself while a test compares it.
    run([...inHost, "sysctl", "-qw", "net.ipv6.conf.eth0.accept_dad=0"]);
    run([...inHost, "ip", "link", "set", "eth0", "up"]);
    run([...inHost, "ip", "route", "add", "default", "via", `10.77.${segment}.1`]);
    run([...inHost, "ip", "-6", "route", "add", "default", "via", `fd77:0:0:${segment}::1`]);
  }

  /** Adds a link on another segment to a host, with an address but no gateway. */
  addUplink(host: Host, link: string, segment: number): string {
    this.#segment(segment, 1500);
    const port = `p-${host.name}-${segment}`;
    const peer = ["type", "veth", "peer", "name", link, "netns", `${this.#prefix}${host.name}`];
    this.router.run(["ip", "link", "add", port, ...peer]);
    this.router.run(["ip", "link", "set", port, "master", `s${segment}`, "up"]);
    const address = `10.77.${segment}.${host.address.split(".").at(-1)}`;
    host.run(["sysctl", "-qw", `net.ipv6.conf.${link}.accept_dad=0`]);
    host.run(["ip", "address", "add", `${address}/24`, "dev", link]);
    host.run(["ip", "link", "set", link, "up"]);
    return address;
  }

  /**
   * Creates a host outside of all segments, behind the router, whose address is the first one of the network.
   */
  addOutsider(name: string, network: string): Host {
    const [base = "", prefix] = network.split("/");
    const [router, address] = [1, 2].map((last) => base.replace(/\d+$/, `${last}`));
    this.#netns(name);
    const inCore = ["nsenter", `--net=${this.path(core)}`, "ip"];
    const inHost = ["nsenter", `--net=${this.path(name)}`, "ip"];
    const peer = ["type", "veth", "peer", "name", "eth0", "netns", `${this.#prefix}${name}`];
    run([...inCore, "link", "add", `p-${name}`, ...peer]);
    run([...inCore, "address", "add", `${router}/${prefix}`, "dev", `p-${name}`]);
    run([...inCore, "link", "set", `p-${name}`, "up"]);
    run([...inHost, "address", "add", `${address}/${prefix}`, "dev", "eth0"]);
    run([...inHost, "link", "set", "eth0", "up"]);
    run([...inHost, "route", "add", "default", "via", `${router}`]);
    const host = this.#host(name, `${address}`);
    this.#hosts.push(host);
    return host;
  }

  /** Unplugs or reconnects a host's uplink. */
  cable(host: Host, connected: boolean): void {
    run([
      "nsenter",
      `--net=${this.path(core)}`,
      "ip",
      "link",
      "set",
      `p-${host.name}`,
      connected ? "up" : "down",
    ]);
  }

  /**
   * Connects this process's own namespace to a segment with these addresses. Local services, such as a store
   * on loopback, then sit beside the hosts behind their own link.
   */
  plugIn(name: string, segment: number, hosts: readonly number[]): readonly string[] {
    this.#segment(segment, 1500);
    const inCore = ["nsenter", `--net=${this.path(core)}`, "ip", "link"];
    const peer = ["type", "veth", "peer", "name", name, "netns", `${process.pid}`];
    run([...inCore, "add", `p-${name}`, ...peer]);
    run([...inCore, "set", `p-${name}`, "master", `s${segment}`, "up"]);
    run(["ip", "link", "set", name, "up"]);
    const addresses = hosts.map((host) => `10.77.${segment}.${host}`);
    for (const address of addresses) run(["ip", "address", "add", `${address}/24`, "dev", name]);
    run(["ip", "route", "add", "10.77.0.0/16", "via", `10.77.${segment}.1`]);
    return addresses;
  }

  /** @throws after the removal, if a Heddle process has not stayed healthy */
  async dispose(): Promise<void> {
    for (const host of [...this.#hosts, this.router]) await host.dispose();
    for (const host of this.#hosts) {
      // `wireguard-go` outlives its agent, and exits with its link.
      const ip = ["nsenter", `--net=${this.path(host.name)}`, "ip"];
      const links = tryRun([...ip, "-brief", "link"]).stdout.match(/^heddlewg\w+/gm) ?? [];
      for (const link of links) tryRun([...ip, "link", "delete", link]);
      tryRun(["ip", "netns", "delete", `${this.#prefix}${host.name}`]);
    }
    tryRun(["ip", "netns", "delete", `${this.#prefix}${core}`]);
    rmSync(this.directory, { recursive: true, force: true });
    await assertHealthy();
  }

  /** Creates a host without any link, for a laboratory that brings its own cables. */
  protected addUnconnected(name: string, address: string): Host {
    this.#netns(name);
    const host = this.#host(name, address);
    this.#hosts.push(host);
    return host;
  }

  #host(name: string, address: string, root?: HostRoot): Host {
    const directory = join(this.directory, name);
    const prefix = `${this.#prefix}${name}-`;
    return new Host({ name, netns: this.path(name), address, directory, prefix, ...(root && { root }) });
  }

  #netns(name: string): void {
    run(["ip", "netns", "add", `${this.#prefix}${name}`]);
    run(["nsenter", `--net=${this.path(name)}`, "ip", "link", "set", "lo", "up"]);
  }

  #segment(segment: number, mtu: number): void {
    if (this.#segments.has(segment)) return;
    this.#segments.add(segment);
    const inCore = ["nsenter", `--net=${this.path(core)}`];
    // Without its own MAC address, a bridge takes the lowest of its ports, so a new port could outdate the hosts' ARP entries.
    const mac = `02:77:00:00:00:${segment.toString(16).padStart(2, "0")}`;
    run([...inCore, "ip", "link", "add", `s${segment}`, "address", mac, "mtu", `${mtu}`, "type", "bridge"]);
    run([...inCore, "ip", "addr", "add", `10.77.${segment}.1/24`, "dev", `s${segment}`]);
    run([...inCore, "ip", "-6", "addr", "add", `fd77:0:0:${segment}::1/64`, "dev", `s${segment}`, "nodad"]);
    run([...inCore, "ip", "link", "set", `s${segment}`, "up"]);
  }
}
