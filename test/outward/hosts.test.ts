/**
 * A host and its containers look outwards, in the states that the host's addresses and name servers can have. They reach the
 * same and are seen alike with and without Heddle. The machines keep running from one situation to the next.
 */
import { afterAll, beforeAll, describe, onTestFinished, test } from "vitest";
import { sh } from "../closed/machines.ts";
import type { Background } from "../lab/command.ts";
import { type Expectation, expectSameViews, seenAs } from "./comparison.ts";
import { dualStack, ipv4, ipv6, ipv6Route, Machine, type Place, places, type Wiring } from "./machine.ts";
import { dnsmasq, nameServers, servers } from "./outside.ts";

interface Addresses extends Wiring {
  readonly name: string;
  /** The addresses with which the outside sees the host. */
  readonly seen: readonly [ipv4: string, ipv6: string];
  /** A later change on the host. */
  readonly change?: Pick<Addresses, "host" | "seen">;
}

const usual = ["192.0.2.10", "2001:db8:1::10"] as const;
const add6 = (ip: string, more = "") => `ip address add ${ip} dev eth0 nodad ${more}`;
const secondUplink =
  "ip address add 203.0.113.10/24 dev eth1; ip address add 2001:db8:2::10/64 dev eth1 nodad";
const slowDetection = "sysctl -qw net.ipv6.conf.eth0.accept_dad=1 net.ipv6.conf.eth0.dad_transmits=1000";

const addresses: readonly Addresses[] = [
  {
    name: "one address per family, and then other ones",
    ...dualStack,
    seen: usual,
    change: {
      host: `ip address flush eth0 scope global; ${ipv4.replace(".10/", ".20/")}; ${add6("2001:db8:1::20/64")}`,
      seen: ["192.0.2.20", "2001:db8:1::20"],
    },
  },
  {
    name: "secondary addresses, which the default routes name as their source",
    host: `ip address add 192.0.2.10/24 dev eth0; ip address add 192.0.2.11/24 dev eth0
      ${add6("2001:db8:1::11/64")}; ${add6("2001:db8:1::10/64")}
      ip route add default via 192.0.2.1 src 192.0.2.11; ${ipv6Route} src 2001:db8:1::11`,
    seen: ["192.0.2.11", "2001:db8:1::11"],
  },
  {
    name: "an IPv6 address that becomes deprecated, while its successor is tentative",
    ...dualStack,
    seen: usual,
    change: {
      host: `${slowDetection}; ip address add 2001:db8:1::20/64 dev eth0
        ip address change 2001:db8:1::10/64 dev eth0 nodad preferred_lft 0`,
      seen: usual,
    },
  },
  {
    name: "a deprecated IPv6 address, and then a preferred one beside it",
    host: `${ipv4}; ${add6("2001:db8:1::10/64", "preferred_lft 0")}; ${ipv6Route}`,
    seen: usual,
    change: { host: add6("2001:db8:1::20/64"), seen: [usual[0], "2001:db8:1::20"] },
  },
  {
    name: "SLAAC with temporary addresses, and a route from router advertisements",
    host: `${ipv4}; sysctl -qw net.ipv6.conf.eth0.use_tempaddr=2`,
    advertises: "slaac",
    seen: [usual[0], "temporary"],
  },
  {
    name: "only a link-local IPv6 address, and a default route",
    host: `${ipv4}; ${ipv6Route}`,
    seen: [usual[0], "none"],
  },
  {
    name: "only a unique local IPv6 address",
    host: `${ipv4}; ${add6("fd01::10/64")}; ${ipv6Route}`,
    router: "ip address add fd01::1/64 dev up0 nodad",
    seen: [usual[0], "fd01::10"],
  },
  {
    name: "a /32 and a /128, with gateways on the link",
    host: `ip address add 192.0.2.10/32 dev eth0; ip route add default via 192.0.2.1 dev eth0 onlink
      ${add6("2001:db8:1::10/128")}; ip route add default via 2001:db8:1::1 dev eth0 onlink`,
    seen: usual,
  },
  {
    name: "its addresses on loopback, and an unnumbered uplink",
    host: `ip address add 198.18.0.10/32 dev lo; ip address add 2001:db8:7::10/128 dev lo nodad
      ip -4 route add default via inet6 fe80::1 dev eth0; ${ipv6Route}`,
    router: `ip -4 route add 198.18.0.10 via inet6 fe80::ff:fe00:10 dev up0
      ip route add 2001:db8:7::10 via fe80::ff:fe00:10 dev up0`,
    seen: ["198.18.0.10", "2001:db8:7::10"],
  },
  {
    name: "two uplinks with strict reverse path filters, of which the first fails",
    host: `${dualStack.host}; ${secondUplink}
      sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.eth0.rp_filter=1 net.ipv4.conf.eth1.rp_filter=1
      ip route add default via 203.0.113.1 metric 2000; ip route add default via fe80::1 dev eth1 metric 2000
      ip route add ${servers[4][1]} via 203.0.113.1; ip route add ${servers[6][1]} via fe80::1 dev eth1`,
    seen: usual,
    change: { host: "ip link set eth0 down", seen: ["203.0.113.10", "2001:db8:2::10"] },
  },
  {
    name: "no IPv6 on its uplinks",
    host: `${ipv4}; sysctl -qw net.ipv6.conf.eth0.disable_ipv6=1 net.ipv6.conf.eth1.disable_ipv6=1`,
    seen: [usual[0], "none"],
  },
];

interface Resolvers extends Pick<Expectation, "survey"> {
  readonly name: string;
  readonly lines: string;
  readonly wiring?: Wiring;
  readonly start?: (machine: Machine) => Background;
}

const asking = (...ips: readonly string[]) => ips.map((ip) => `nameserver ${ip}`).join("\n");
const forwarder = [...dnsmasq, "--bind-dynamic", `--server=${nameServers.site}`];
/** The resolver of Node's own queries differs from the C library in these situations. */
const onlyNames = { servers: [], records: [] };

function routerAt(ip: string): Omit<Resolvers, "name"> {
  return {
    // Docker gives its default bridge public servers if the list has no IPv4 one.
    lines: `${asking(ip, nameServers.site)}\noptions timeout:1 attempts:1`,
    wiring: { host: ipv6, router: "ip address add 2001:db8:1::/64 dev up0 nodad" },
    start: ({ lab }) => lab.router.start([...forwarder, "--interface=up0"]),
    survey: { servers: servers[6], names: ["wiki"], records: [] },
  };
}

const resolvers: readonly Resolvers[] = [
  {
    name: "a distant server with the site's names, before a near one that lacks them or has other addresses",
    lines: asking(nameServers.distant, nameServers.public),
    survey: onlyNames,
  },
  {
    name: "a silent server before one that works",
    lines: `${asking(nameServers.silent, nameServers.site)}\noptions timeout:1`,
    survey: { ...onlyNames, names: ["wiki"] },
  },
  {
    name: "a server that only TCP reaches",
    lines: `${asking(nameServers.private)}\noptions use-vc timeout:2 attempts:1`,
    wiring: {
      ...dualStack,
      router: `nft 'table ip site { chain dns { type filter hook forward priority 0; ip daddr ${nameServers.private} udp dport 53 reject; }; }'`,
    },
    survey: onlyNames,
  },
  {
    name: "a resolver on the host's own address",
    lines: asking(usual[0]),
    start: ({ host }) => host.start([...forwarder, `--listen-address=${usual[0]}`]),
  },
  { name: "the router's link-local address, without IPv4", ...routerAt("fe80::1%eth0") },
  // A router has this address as its anycast address (RFC 4291 section 2.6.1), and a node must not.
  { name: "the router at the first address of the prefix", ...routerAt("2001:db8:1::") },
];

let machines: readonly Machine[] = [];
let reference: (place: Place) => Machine;
let nodes: Readonly<Record<string, Machine>>;

beforeAll(async () => {
  const opened = await Promise.all([Machine.open(), Machine.open(), Machine.open(), Machine.open()]);
  const [plain, bridged, node, resolving] = opened;
  machines = opened;
  // A bridge with IPv6 changes the host itself, so it is on a machine of its own.
  reference = (place) => (place === "own network" ? bridged : plain);
  nodes = { Heddle: node, "Heddle with --dns": resolving };
  // Docker turns IPv6 forwarding on, and leaves this setting to the operator.
  sh(bridged.host, "sysctl -qw net.ipv6.conf.default.accept_ra=2");
  const serving = ["--grpc", "0.0.0.0:8502"];
  await Promise.all([node.startHeddle(...serving), resolving.startHeddle(...serving, "--fast-path")]);
  await Promise.all([node.meetAnotherNode(), resolving.meetAnotherNode()]);
  resolving.installDns();
  await Promise.all(machines.map((each) => each.startDocker(places.filter((place) => uses(each, place)))));
});

afterAll(() => Promise.all(machines.map((each) => each.dispose())));

function uses(machine: Machine, place: Place): boolean {
  return reference(place) === machine || Object.values(nodes).includes(machine);
}

describe("the outside is the same for a host with", () => {
  test.each(addresses)("$name", async ({ seen, change, ...wiring }) => {
    const compare = (ips: Addresses["seen"]) =>
      expectSameViews(reference, nodes, places, { ofHost: seenAs(...ips) });
    for (const machine of machines) await machine.wire(wiring);
    await compare(seen);
    if (!change) return;
    for (const { host } of machines) sh(host, change.host);
    await compare(change.seen);
  });
});

describe("names are the same for a host that asks", () => {
  test.each(resolvers)("$name", async ({ lines, wiring = dualStack, start, survey }) => {
    for (const machine of machines) {
      await machine.wire(wiring);
      const server = start?.(machine);
      if (server) onTestFinished(() => server.killHard());
      machine.resolveBy(lines);
    }
    await Promise.all(machines.map((each) => each.restartContainers()));
    const ofHost = { "name wiki": servers[4][1] };
    await expectSameViews(reference, nodes, places, { ofHost, survey });
  });
});
