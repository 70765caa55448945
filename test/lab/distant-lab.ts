/**
 * Four sites with an Internet between them, whose links have delay, jitter and loss:
 *
 * | site      | hosts' own addresses | seen from outside | NAT                                         |
 * | `cloud`   | 172.31.0.N           | 203.0.113.N       | 1:1; a host also reaches its site's public addresses |
 * | `twin`    | 172.31.0.N           | 203.0.113.64+N    | 1:1, without that hairpin                   |
 * | `hosting` | 198.51.100.N         | the same          | none                                        |
 * | `office`  | 192.168.1.N          | 192.0.2.14        | masquerade; no incoming connections         |
 *
 * `hosting2` and `hosting3` are further providers without NAT, in 198.18.2.0 and 198.18.3.0. A site exists from its first host on.
 * N counts from 10 in each site, so the first hosts of the two clouds have the same private address. As at real providers,
 * a gateway passes on whatever its hosts send. The router of the Internet counts it, and drops private destinations.
 *
 * The kernel of the tests may lack netem, so each site's link is a `wirefilter` between two tap devices.
 */
import { appendFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { run } from "./command.ts";
import type { Host } from "./host.ts";
import { Lab } from "./lab.ts";

/** A site takes the place of a segment, such as in `addHost("h1", sites.cloud)`. */
export const sites = { cloud: 1, twin: 2, hosting: 3, office: 4, hosting2: 5, hosting3: 6 } as const;

interface SitePlan {
  /** First three octets of the hosts' /24. */
  readonly subnet: string;
  /** The first address of the /26 that the Internet routes to the site. */
  readonly block?: string;
  readonly nat: string;
}

const oneToOne = `chain inbound { type nat hook prerouting priority dstnat; HAIRPIN dnat to ip daddr map @inward; }
  chain outbound {
    type nat hook postrouting priority srcnat;
    oifname eth0 snat to ip saddr map @outward
    ct status dnat iifname lan snat to ip saddr map @outward
  }`;

const plans: Readonly<Record<number, SitePlan>> = {
  [sites.cloud]: { subnet: "172.31.0", block: "203.0.113.0", nat: oneToOne.replace("HAIRPIN", "") },
  [sites.twin]: {
    subnet: "172.31.0",
    block: "203.0.113.64",
    nat: oneToOne.replace("HAIRPIN", "iifname eth0"),
  },
  [sites.hosting]: { subnet: "198.51.100", block: "198.51.100.0", nat: "" },
  [sites.hosting2]: { subnet: "198.18.2", block: "198.18.2.0", nat: "" },
  [sites.hosting3]: { subnet: "198.18.3", block: "198.18.3.0", nat: "" },
  [sites.office]: {
    subnet: "192.168.1",
    nat: `chain outbound { type nat hook postrouting priority srcnat; oifname eth0 masquerade; }
      chain input { type filter hook input priority 0; iifname eth0 ct state new drop; }`,
  },
};

/** The conditions between any two sites. */
export interface Distance {
  readonly roundTripMs: number;
  /** Maximum deviation of a round trip. Default: a tenth of it. */
  readonly jitterMs?: number;
  /** A whole number, which applies to each direction. */
  readonly lossPercent?: number;
}

/** The traffic from one source to one destination that has left a site. */
export interface Sent {
  readonly from: string;
  readonly to: string;
  readonly packets: number;
  readonly bytes: number;
}

interface Site {
  readonly plan: SitePlan;
  readonly gateway: Host;
  /** The pipe from which the link's `wirefilter` reads commands. */
  readonly console: string;
  readonly hosts: Host[];
}

const linkOf = (site: number) => `site${site}`;
const gatewayMac = "02:88:00:00:00:01";

export class DistantLab extends Lab {
  readonly #sites = new Map<number, Site>();
  #distance: Distance;

  constructor(distance: Distance = { roundTripMs: 100 }) {
    super();
    this.#distance = distance;
    nft(
      this.router,
      `table ip internet {
        set sent { type ifname . ipv4_addr . ipv4_addr; flags dynamic; counter; }
        chain arrive { type filter hook prerouting priority raw; add @sent { iifname . ip saddr . ip daddr }; }
        chain lose { type filter hook forward priority 1; }
      }
      table inet partition {
        set cuts { type ifname . ifname; }
        chain cut { type filter hook forward priority 0; iifname . oifname @cuts drop; }
      }`,
    );
    ip(this.router, ["route add blackhole default"]);
    this.setDistance(distance);
  }

  /** The host's `publicAddress` is set, except in the office. */
  override addHost(name: string, number: number): Host {
    const site = this.#site(number);
    const { subnet, block } = site.plan;
    const last = 10 + site.hosts.length;
    const host = this.addUnconnected(name, `${subnet}.${last}`);
    host.publicAddress = block?.replace(/\d+$/, (first) => `${Number(first) + last}`);
    site.hosts.push(host);
    if (host.publicAddress)
      nft(
        site.gateway,
        `add element ip gateway inward { ${host.publicAddress} : ${host.address} }
        add element ip gateway outward { ${host.address} : ${host.publicAddress} }`,
      );
    this.#plug(host);
    return host;
  }

  /** Gives a host a public IPv6 address, and returns it. `cut` ends IPv6 too, but `sent` and the loss know only IPv4. */
  addIpv6(host: Host): string {
    const number = this.siteOf(host);
    const gateway = this.gatewayOf(host);
    const link = linkOf(number);
    const subnet = `2001:db8:${number}:`;
    const end = (name: string, side: number) => [
      `address replace ${subnet}ff::${side + 1}/64 dev ${name} nodad`,
      `neighbour replace ${subnet}ff::${2 - side} dev ${name} lladdr 02:88:00:00:02:0${1 - side}`,
    ];
    ip(this.router, [...end(link, 0), `route replace ${subnet}:/64 via ${subnet}ff::2`]);
    gateway.run(["sysctl", "-qw", "net.ipv6.conf.all.forwarding=1"]);
    ip(gateway, [
      ...end("eth0", 1),
      `route replace ::/0 via ${subnet}ff::1`,
      `address replace ${subnet}:1/64 dev lan nodad`,
    ]);
    const address = `${subnet}:${host.address.split(".").at(-1)}`;
    ip(host, [`address add ${address}/64 dev eth0 nodad`, `route add ::/0 via ${subnet}:1`]);
    return address;
  }

  override resetNetwork(host: Host): void {
    ip(this.gatewayOf(host), [`link delete p-${host.name}`]);
    for (const verb of ["delete", "add"]) run(["ip", "netns", verb, basename(host.netns)]);
    this.#plug(host);
  }

  override cable(host: Host, connected: boolean): void {
    ip(this.gatewayOf(host), [`link set p-${host.name} ${connected ? "up" : "down"}`]);
  }

  siteOf(host: Host): number {
    for (const [number, { hosts }] of this.#sites) if (hosts.includes(host)) return number;
    throw new Error(`${host.name} is at no site`);
  }

  /** The router in front of the host, with the uplink `eth0` and the bridge `lan`. Rules there act as a security group. */
  gatewayOf(host: Host): Host {
    return this.#site(this.siteOf(host)).gateway;
  }

  /** The address from which the host's connections come when they reach another site. */
  seenAs(host: Host): string {
    return host.publicAddress ?? this.gatewayOf(host).address;
  }

  setDistance(distance: Distance): void {
    this.#distance = distance;
    for (const site of this.#sites.values()) this.#delay(site);
    const rule = `add rule ip internet lose numgen random mod 100 <= ${(distance.lossPercent ?? 0) - 1} drop`;
    nft(this.router, `flush chain ip internet lose\n${distance.lossPercent ? rule : ""}`);
  }

  /** Silently drops all packets between two sites, or between one site and all others. */
  cut(site: number, from?: number): void {
    const others = from === undefined ? Object.values(sites).filter((each) => each !== site) : [from];
    const pairs = others.map(linkOf).map((other) => `${linkOf(site)} . ${other}, ${other} . ${linkOf(site)}`);
    nft(this.router, `add element inet partition cuts { ${pairs.join(", ")} }`);
  }

  /** Ends all cuts. */
  heal(): void {
    nft(this.router, "flush set inet partition cuts");
  }

  /** Returns what the site has sent into the Internet since the start or `resetCounters`, delivered or not. */
  sent(site: number): Sent[] {
    const listed = this.router.run(["nft", "list", "set", "ip", "internet", "sent"]);
    const element = new RegExp(
      `"${linkOf(site)}" \\. (\\S+) \\. (\\S+) counter packets (\\d+) bytes (\\d+)`,
      "g",
    );
    return [...listed.matchAll(element)].map(([, from = "", to = "", packets, bytes]) => ({
      from,
      to,
      packets: Number(packets),
      bytes: Number(bytes),
    }));
  }

  resetCounters(): void {
    nft(this.router, "flush set ip internet sent");
  }

  #plug(host: Host): void {
    const gateway = this.gatewayOf(host);
    const port = `p-${host.name}`;
    const mac = `02:88:00:00:01:${host.address.split(".").at(-1)}`;
    const peer = `peer name eth0 address ${mac} netns ${basename(host.netns)}`;
    ip(gateway, [`link add ${port} master lan up type veth ${peer}`]);
    host.run(["sysctl", "-qw", "net.ipv6.conf.eth0.accept_dad=0"]);
    ip(host, [
      "link set lo up",
      "link set eth0 up",
      `address add ${host.address}/24 dev eth0`,
      `route add default via ${host.address.replace(/\d+$/, "1")}`,
    ]);
  }

  #site(number: number): Site {
    const known = this.#sites.get(number);
    if (known) return known;
    const plan = plans[number];
    if (!plan) throw new Error(`the laboratory has no site ${number}`);
    const link = linkOf(number);
    const router = `192.0.2.${4 * number - 3}`;
    const gateway = this.addUnconnected(`${link}-gw`, `192.0.2.${4 * number - 2}`);
    const site = { plan, gateway, console: join(gateway.runDir, "console"), hosts: [] };
    this.#sites.set(number, site);
    const redirects = ["all", "default"].map((each) => `net.ipv4.conf.${each}.send_redirects=0`);
    gateway.run(["sysctl", "-qw", "net.ipv4.ip_forward=1", ...redirects]);
    // Frames between two hosts of the site must not pass the gateway's rules.
    gateway.tryRun(["sysctl", "-qw", "net.bridge.bridge-nf-call-iptables=0"]);
    this.#layCable(site, link);
    // Static neighbours, because ARP would add a round trip now and then.
    const end = (name: string, own: string, other: string, side: number) => [
      `link set ${name} address 02:88:00:00:02:0${side} up`,
      `address add ${own}/30 dev ${name}`,
      `neighbour add ${other} dev ${name} lladdr 02:88:00:00:02:0${1 - side}`,
    ];
    ip(this.router, [
      ...end(link, router, gateway.address, 0),
      ...(plan.block ? [`route add ${plan.block}/26 via ${gateway.address}`] : []),
    ]);
    ip(gateway, [
      ...end("eth0", gateway.address, router, 1),
      `route add default via ${router}`,
      // Public addresses that the NAT has not translated would go back and forth.
      ...(plan.block && plan.nat ? [`route add blackhole ${plan.block}/26`] : []),
      `link add lan address ${gatewayMac} up type bridge`,
      `address add ${plan.subnet}.1/24 dev lan`,
    ]);
    const maps = ["inward", "outward"].map((name) => `map ${name} { type ipv4_addr : ipv4_addr; }`);
    nft(gateway, `table ip gateway {\n${maps.join("\n")}\n${plan.nat}\n}`);
    untilSucceeds(gateway, `ping -c1 -W0.1 ${router}`);
    this.#delay(site);
    return site;
  }

  /** wirefilter holds both ends itself. A switch between them would drop all but a hundred packets of a burst. */
  #layCable({ gateway, console }: Site, link: string): void {
    const far = `${link}-far`;
    // Only the second end may have a colon in its name, so a file names the first.
    const farFile = join(gateway.runDir, "far-end");
    writeFileSync(farFile, `tap://${far}\n`);
    run(["mkfifo", console]);
    // The program ends with its input, and a pipe that is open for both directions never ends.
    this.router.start(["sh", "-c", `exec wirefilter -v ${farFile}:tap://${link} <>${console} >/dev/null`]);
    untilSucceeds(this.router, `ip link show ${far} && ip link show ${link}`);
    ip(this.router, [`link set ${far} netns ${basename(gateway.netns)} name eth0`]);
  }

  /** A round trip passes two links, each of them twice. */
  #delay({ console }: Site): void {
    const { roundTripMs, jitterMs = roundTripMs / 10 } = this.#distance;
    appendFileSync(console, `delay ${roundTripMs / 4}+${jitterMs / 4}\n`);
  }
}

function untilSucceeds(host: Host, command: string): void {
  host.run(["sh", "-c", `for try in $(seq 300); do ${command} && exit; sleep 0.02; done; exit 1`]);
}

function nft(host: Host, input: string): void {
  host.run(["nft", "-f", "-"], { input: `${input}\n` });
}

function ip(host: Host, commands: readonly string[]): void {
  host.run(["ip", "-batch", "-"], { input: `${commands.join("\n")}\n` });
}
