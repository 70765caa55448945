/**
 * The peer's side of a path: two hosts on one segment, each with one container behind the veth `c0`. The hosts have
 * two rules: a check of the source address, and masquerading. Unlike Heddle, they check no tunnel's sources and do
 * not separate networks.
 */
import type { Container } from "../../lab/container.ts";
import type { Host } from "../../lab/host.ts";
import { Lab } from "../../lab/lab.ts";
import type { Ends } from "./bench-path.ts";

export interface HandNode {
  readonly host: Host;
  readonly container: Container;
  readonly block: string;
  readonly gateway: string;
  /** The container's address. */
  readonly address: string;
  /** A MAC for the node's tunnel device. */
  readonly mac: string;
}

/** The MTU of Heddle's containers on an underlay of 1500. */
const containerMtu = 1450;
const ruleset = `table inet hand {
  chain sources {
    type filter hook prerouting priority raw;
    iifname "c*" fib saddr . iif oif missing drop
  }
  chain leaving {
    type nat hook postrouting priority srcnat;
    ip saddr 10.60.0.0/16 ip daddr != 10.60.0.0/16 masquerade
  }
}`;

/** Calls `connect` once per host. */
export function byHand(
  cleanup: AsyncDisposableStack,
  connect: (self: HandNode, other: HandNode) => void,
  mtu = containerMtu,
): Ends {
  const lab = cleanup.adopt(new Lab(), (each) => each.dispose());
  const first = addNode(lab, 1, mtu);
  const second = addNode(lab, 2, mtu);
  connect(first, second);
  connect(second, first);
  return { sender: first.container, receiver: second.container, address: second.address };
}

/** Makes the host the router of its container. */
export function routeContainer({ host, container, gateway, address }: HandNode): void {
  runLines(host, `ip address add ${gateway}/24 dev c0`);
  runLines(container, `ip address add ${address}/24 dev eth0`, `ip route add default via ${gateway}`);
}

/** Runs commands whose arguments contain no spaces. */
export function runLines(place: Host | Container, ...lines: readonly string[]): void {
  for (const line of lines) place.run(line.split(" "));
}

export function addNode(lab: Lab, number: number, mtu: number): HandNode {
  const host = lab.addHost(`h${number}`, 1);
  const container = host.addContainer("c");
  runLines(
    host,
    "sysctl -qw net.ipv4.ip_forward=1",
    `ip link add c0 mtu ${mtu} up type veth peer name eth0 mtu ${mtu} netns ${container.id}`,
  );
  runLines(container, "ip link set eth0 up");
  host.run(["nft", ruleset]);
  const net = `10.60.${number}`;
  const mac = `02:00:00:00:00:0${number}`;
  return { host, container, block: `${net}.0/24`, gateway: `${net}.1`, address: `${net}.2`, mac };
}
