/**
 * Two nodes that differ only in `--fast-path`, each with the same places around it. Segments of their own keep both on VXLAN.
 *
 *     web, db (containers) ─┐        ┌─ eth0 ─┐          ┌─ far node, without the cache ─ far (container)
 *                           ├─ node ─┤        ├─ router ─┤
 *     guest ─ bridge ───────┘        └─ eth1 ─┘          └─ outside
 *
 * The guest stands for a container of Docker's own bridge: the host forwards ports to it, and Heddle has no part in that.
 */
import { withinNetns, withNetns } from "../../kernel/libc/netns.ts";
import { waitFor } from "../lab/command.ts";
import { Fabric } from "../lab/fabric.ts";
import type { Host } from "../lab/host.ts";
import { addressesOf, TestCluster } from "../lab/test-cluster.ts";
import { forwardedPorts, guestOffset, publishedOffset } from "./ports.ts";

export type Family = 4 | 6;
export type Addresses = Readonly<Record<Family, string>>;
export type PlaceName = "web" | "db" | "far" | "outside" | "guest";

/** A namespace in which traffic starts and ends. */
export interface Place extends Pick<Host, "netns" | "run"> {
  readonly addresses: Addresses;
}

/** A cable between a node and the router. */
export interface Wire {
  readonly link: string;
  /** The router's end, a port of the bridge of the segment. */
  readonly port: string;
  readonly segment: number;
  readonly addresses: Addresses;
  readonly gateways: Addresses;
}

export interface Twin {
  readonly host: Host;
  readonly router: Host;
  readonly places: Readonly<Record<PlaceName, Place>>;
  /** The second wire has no address until a part gives it one. */
  readonly wires: Readonly<Record<"uplink" | "beside", Wire>>;
  /** The host end of `web`. */
  readonly containerLink: string;
}

export interface Twins {
  readonly cluster: TestCluster;
  readonly cached: Twin;
  readonly plain: Twin;
}

export const families: readonly Family[] = [4, 6];
/** A link of each node whose other end is outside, for the copies that tc filters and rules make. */
export const mirrorLink = "mirror";
const guestAddresses: Addresses = { 4: "172.17.0.2", 6: "fd17::2" };

/** `program` is the `heddle` of another release. */
export async function openTwins(program?: string): Promise<Twins> {
  const agent = (host: Host) => {
    // As on a host that has forwarded for its guests before Heddle came.
    shell(host, "sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1");
    shell(host, `sysctl -qw net.ipv6.conf.default.accept_dad=0; ${bridgeNetfilter(0)}`);
    // ICMP errors quote the datagrams, so a limit on their rate would change the counts at random.
    shell(host, "sysctl -qw net.ipv4.icmp_ratemask=0; echo >/proc/sys/net/ipv6/icmp/ratemask");
    return ["--no-docker", host.name === "cached" ? "--fast-path" : "--no-fast-path"];
  };
  const cluster = await TestCluster.openWith({ hosts: { far: 1, cached: 2, plain: 3 }, agent }, (first) =>
    Object.assign(new Fabric(first), { programOf: () => program }),
  );
  try {
    shell(cluster.lab.router, `sysctl -qw net.ipv6.conf.default.accept_dad=0; ${bridgeNetfilter(0)}`);
    // `fib daddr type` takes the first IPv6 address of a block for anycast, so neither twin may call that one.
    await attach(cluster, cluster.host("far"));
    return { cluster, cached: await equip(cluster, "cached", 2), plain: await equip(cluster, "plain", 3) };
  } catch (error) {
    await cluster.dispose();
    throw error;
  }
}

export function shell(place: Pick<Host, "run">, script: string): string {
  return place.run(["sh", "-ec", script]);
}

/** Runs a synchronous action in the namespace. Sockets stay in the one in which they were created. */
export function inside<T>({ netns }: Pick<Host, "netns">, action: () => T): T {
  return withNetns(netns, (descriptor) => withinNetns(descriptor, action));
}

export function bridgeNetfilter(value: 0 | 1): string {
  return `sysctl -qw net.bridge.bridge-nf-call-iptables=${value} net.bridge.bridge-nf-call-ip6tables=${value}`;
}

async function equip(cluster: TestCluster, name: string, segment: number): Promise<Twin> {
  const { lab } = cluster;
  const host = cluster.host(name);
  const outside = lab.addHost(`${name}-out`, segment + 2);
  const beside = wireOf("eth1", `p-${name}-${segment + 4}`, lab.addUplink(host, "eth1", segment + 4));
  shell(host, "ip address flush dev eth1 scope global");
  // A cable would also answer for the address of its macvlan, and chance would decide which link gets the packets.
  shell(host, "sysctl -qw net.ipv4.conf.eth0.arp_ignore=1 net.ipv4.conf.eth1.arp_ignore=1");
  shell(host, `ip link add ${mirrorLink} up type veth peer name ${mirrorLink} netns ${outside.netns}`);
  shell(outside, `ip link set ${mirrorLink} up`);
  const portMappings = forwardedPorts.map(({ protocol, port }) => ({
    protocol,
    hostPort: port + publishedOffset,
    containerPort: port,
  }));
  const web = await attach(cluster, host, portMappings);
  const places = {
    web,
    db: await attach(cluster, host),
    far: await attach(cluster, cluster.host("far")),
    outside: placeOf(outside, wireOf("eth0", "", outside.address).addresses),
    guest: addGuest(host),
  };
  const [, containerLink = ""] = /dev (\S+)/.exec(shell(host, `ip route get ${web.addresses[4]}`)) ?? [];
  await waitFor("the VXLAN device", () => shell(host, "ip link show heddle0"));
  const wires = { uplink: wireOf("eth0", `p-${name}`, host.address), beside };
  return { host, router: lab.router, places, wires, containerLink };
}

async function attach(
  cluster: TestCluster,
  host: Host,
  portMappings: readonly object[] = [],
): Promise<Place> {
  const container = cluster.container(host);
  const runtime = cluster.cniWith(host, { type: "heddle", network: "demo", runtimeConfig: { portMappings } });
  const all = addressesOf(await runtime.add(container.attachment));
  const having = (mark: string) => all.find((address) => address.includes(mark)) ?? "";
  return placeOf(container, { 4: having("."), 6: having(":") });
}

function addGuest(host: Host): Place {
  const guest = host.addContainer("guest");
  const map = [...new Set(forwardedPorts.map(({ port }) => `${port + guestOffset} : ${port}`))].join(", ");
  const rules = [`ip to ${guestAddresses[4]}`, `ip6 to [${guestAddresses[6]}]`].map(
    (to) => `meta l4proto { tcp, udp } dnat ${to} : th dport map { ${map} };`,
  );
  // Docker 28 and later refuse packets that are sent to the address of a container.
  const direct = `iifname != guests ip daddr ${guestAddresses[4]} drop; iifname != guests ip6 daddr ${guestAddresses[6]} drop;`;
  shell(
    host,
    `ip link add guests up type bridge
    ip link add guest0 up master guests type veth peer name eth0 netns ${guest.netns}
    ip address add 172.17.0.1/24 dev guests; ip address add fd17::1/64 dev guests nodad
    nft 'table inet guests { chain ports { type nat hook prerouting priority dstnat; ${rules.join("")} }; }'
    nft 'table inet guests { chain direct { type filter hook prerouting priority raw; ${direct} }; }'`,
  );
  shell(
    guest,
    `sysctl -qw net.ipv6.conf.eth0.accept_dad=0; ip link set eth0 up
    ip address add ${guestAddresses[4]}/24 dev eth0; ip address add ${guestAddresses[6]}/64 dev eth0
    ip route add default via 172.17.0.1; ip route add default via fd17::1`,
  );
  return placeOf(guest, guestAddresses);
}

function placeOf(namespace: Pick<Host, "netns" | "run">, addresses: Addresses): Place {
  return { netns: namespace.netns, run: (command) => namespace.run(command), addresses };
}

/** Follows the numbering of `Lab`. */
function wireOf(link: string, port: string, address: string): Wire {
  const [, , segment = 0, number = 0] = address.split(".").map(Number);
  const at = (last: number) => ({ 4: `10.77.${segment}.${last}`, 6: `fd77:0:0:${segment}::${last}` });
  return { link, port, segment, addresses: at(number), gateways: at(1) };
}
