/**
 * A node that routes between namespaces, for tests of the packet filter. Datagrams are sent and read with system calls on
 * one processor, so a probe is complete when it returns: nothing waits for a packet that was dropped.
 */
import { type Family, familyOf, type Ip, parseIp } from "../../base/addr/index.ts";
import { bindSocket, closeDescriptor, openSocket, receive, sendTo } from "../../kernel/libc/libc.ts";
import { withinNetns, withNetns } from "../../kernel/libc/netns.ts";
import { addressFamily, socketAddress } from "../../kernel/packets/socket-address.ts";
import { run } from "./command.ts";

export interface RigMember {
  readonly name: string;
  /** At most one per family. */
  readonly ips: readonly Ip[];
  /** Its link is not that of a container of this node. */
  readonly isRemote?: boolean;
  /** The name of its link, which makes it a port of the node's bridge. Only for IPv4. */
  readonly port?: string;
}

export const probedPorts = [80, 81];

const node = "filter-node";
const bridge = "br0";
const wildcards = { 4: parseIp("0.0.0.0"), 6: parseIp("::") } as const;
const datagramsWithoutBlocking = 2 | 0x800;
const rawWithoutBlocking = 3 | 0x800;
const sctp = 132;
const buffer = Buffer.alloc(64);

export class FilterRig {
  readonly netns = `/run/netns/${node}`;
  readonly #members: readonly RigMember[];
  readonly #listeners: { readonly ip: Ip; readonly port: number; readonly socket: number }[] = [];

  constructor(members: readonly RigMember[]) {
    this.#members = members;
    // Packets of one processor arrive in the order in which they were sent.
    sh(`taskset -p 1 ${process.pid}; ip netns add ${node}`);
    this.inNode("sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1");
    sh(`ip -n ${node} link set lo up; ip -n ${node} address add 192.0.2.1/32 dev lo`);
    sh(`ip -n ${node} address add 2001:db8::1/128 dev lo nodad`);
    if (members.some(({ port }) => port)) sh(`ip -n ${node} link add ${bridge} up type bridge`);
    for (const { name, ips, isRemote, port: bridgePort } of members) {
      const link = bridgePort ?? `${isRemote ? "up" : "hd"}${name}`;
      // Without ARP both ends need the same address.
      const withoutArp = "address 02:00:00:00:00:01 arp off";
      sh(`ip netns add ${name}`);
      // A bridge would forward the router solicitations of the member's kernel, and policies would count them.
      if (bridgePort) sh(`ip netns exec ${name} sysctl -qw net.ipv6.conf.default.disable_ipv6=1`);
      sh(`ip link add ${link} netns ${node} type veth peer name eth0 netns ${name}
        ip -n ${node} link set ${link} ${bridgePort ? `master ${bridge}` : withoutArp} up
        ip -n ${name} link set eth0 ${bridgePort ? "" : withoutArp} up`);
      for (const ip of ips) {
        const family = familyOf(ip);
        sh(`ip -n ${name} address add ${ip} dev eth0; ip -${family} -n ${name} route add default dev eth0
          ip -n ${node} route add ${ip} dev ${bridgePort ? bridge : link}`);
        for (const port of probedPorts) this.#listeners.push({ ip, port, socket: open(name, ip, port) });
      }
    }
  }

  inNode(command: string): string {
    return sh(`nsenter --net=${this.netns} ${command}`);
  }

  /** Sends a packet from each member to each other one and port, as a new connection. Returns `FROM TO:PORT` of those that arrive. */
  probe(family: Family = 4): string[] {
    for (const from of this.#members) {
      if (!ipOf(from, family)) continue;
      for (const to of this.#members) {
        const ip = to === from ? undefined : ipOf(to, family);
        if (ip)
          for (const port of probedPorts) this.send(from.name, `${from.name} ${to.name}:${port}`, ip, port);
      }
    }
    return this.received();
  }

  send(from: string, text: string, to: Ip, port: number): void {
    const socket = open(from, wildcards[familyOf(to)], 0);
    sendTo(socket, Buffer.from(text), socketAddress(to, port));
    closeDescriptor(socket);
  }

  /** Returns the ports at which an SCTP packet over IPv4 arrives. Raw sockets need no SCTP in the kernel. */
  probeSctp(from: RigMember, to: RigMember): number[] {
    const [source, sink] = [from, to].map(({ name }) =>
      socketIn(name, () => openSocket(addressFamily[4], rawWithoutBlocking, sctp)),
    ) as [number, number];
    const arrived = probedPorts.filter((port) => {
      const header = Buffer.alloc(16);
      header.writeUInt16BE(port, 2);
      sendTo(source, header, socketAddress(ipOf(to, 4) ?? wildcards[4], 0));
      this.received();
      return receive(sink, buffer) >= 0;
    });
    for (const socket of [source, sink]) closeDescriptor(socket);
    return arrived;
  }

  /** Returns the texts that have arrived since the last call, sorted. */
  received(): string[] {
    const arrived: string[] = [];
    for (const { ip, port, socket } of this.#listeners) {
      this.send(node, "end", ip, port);
      for (let text = next(socket); text !== "end"; text = next(socket)) arrived.push(text);
    }
    return arrived.toSorted();
  }

  close(): void {
    for (const { socket } of this.#listeners) closeDescriptor(socket);
  }
}

export function ipOf({ ips }: RigMember, family: Family): Ip | undefined {
  return ips.find((ip) => familyOf(ip) === family);
}

function sh(script: string): string {
  return run(["sh", "-ec", script]);
}

/** The next packet; the last one is there as soon as it was sent. */
function next(socket: number): string {
  const length = receive(socket, buffer);
  if (length < 0) throw new Error(`expected a packet, got errno ${-length}`);
  return buffer.toString("utf8", 0, length);
}

function open(netns: string, ip: Ip, port: number): number {
  const socket = socketIn(netns, () => openSocket(addressFamily[familyOf(ip)], datagramsWithoutBlocking, 0));
  bindSocket(socket, socketAddress(ip, port));
  return socket;
}

function socketIn(netns: string, create: () => number): number {
  return withNetns(`/run/netns/${netns}`, (fd) => withinNetns(fd, create));
}
