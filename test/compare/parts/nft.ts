/**
 * Rules of nftables, by the names of host/firewalls/known/nft.ts. Each has its own table, at a random hook that allows it. A
 * rule for whole flows concerns one destination, so that many such rules still leave flows to cache.
 */
import type { Random } from "../../chaos/simulation/random.ts";
import { portRanges, rounds, tcpPort, type UdpKind } from "../ports.ts";
import type { LinkRole, Site } from "../site.ts";
import { type Family, families, mirrorLink } from "../twins.ts";
import type { Part } from "./part.ts";

const evil = `0x${Buffer.from("evil").toString("hex")}`;

/**
 * A match drops what meets it. Most datagrams do, except for the matches on the TTL, which differs within a flow. Timing
 * decides which datagram is the first of an established flow, so rules on that state leave the first ones alone.
 */
const matches = {
  "ip version": "ip version 4",
  "ip6 version": "ip6 version 6",
  "ip saddr": "ip saddr 10.90.0.0/16",
  "ip daddr": "ip daddr & 255.0.0.0 == 10.0.0.0",
  "ip protocol": "ip protocol udp",
  "ip ttl": "ip ttl < 40",
  "ip dscp": "ip dscp cs0",
  "ip frag-off & 0x3fff": "ip frag-off & 0x3fff == 0",
  "ip6 saddr": "ip6 saddr fd90::/64",
  "ip6 daddr": "ip6 daddr != fd90::/64",
  "ip6 nexthdr": "ip6 nexthdr udp",
  "ip6 hoplimit": "ip6 hoplimit < 40",
  "ip6 dscp": "ip6 dscp cs0",
  exthdr: "meta nfproto ipv6 exthdr frag missing",
  "udp sport": "udp sport 10000-29999",
  "udp dport": "udp dport != 53",
  "th sport": "th sport > 1023",
  "th dport": "meta l4proto . th dport != { udp . 53 }",
  "meta iif": "meta iif != lo",
  "meta iifname": 'meta iifname "hd*"',
  "meta iifgroup": "meta iifgroup 0",
  "meta oif": "meta oif eth0",
  "meta oifname": 'meta oifname != "heddle0"',
  "meta oifgroup": "meta oifgroup 0",
  "meta nfproto": "meta nfproto ipv6",
  "meta protocol": "meta protocol ip",
  "meta l4proto": "meta l4proto { tcp, udp }",
  "meta mark": "meta mark & 0x10 == 0",
  "meta pkttype": "meta pkttype host",
  fib: "fib daddr type unicast",
  "ct state": "ct state established ip ttl < 40",
  "ct status": "ct status dnat",
  "ct direction": "ct direction original",
  "ct mark": "ct mark 0",
  "ct protocol": "ct protocol udp",
  "ct saddr": "ct original ip saddr 10.90.0.0/16",
  "ct daddr": "ct reply ip6 daddr fd90::/64",
  "ct proto-src": "ct original proto-src > 1023",
  "ct proto-dst": "ct original proto-dst < 7100",
};

/** The ends of rules for whole flows. Their table has the chain `refuse`. */
const actions = {
  ...Object.fromEntries(Object.entries(matches).map(([name, match]) => [name, `${match} drop`])),
  accept: "ip ttl > 40 accept; FLOWS drop",
  drop: "drop",
  reject: "reject",
  return: "ip6 hoplimit > 40 return; FLOWS drop",
  continue: "continue",
  jump: "ip ttl < 40 jump refuse",
  goto: "ip6 hoplimit < 40 goto refuse",
  vmap: "ip ttl vmap { 0-40 : drop, 41-255 : accept }",
  log: "log",
  counter: "counter",
  limit: "limit rate 1/minute log",
  "meta length": "meta length > 500 counter",
  "ip length": "ip length > 500 counter",
  numgen: "numgen inc mod 2 == 0 counter",
  "ether saddr": "ether saddr != 02:00:00:00:00:01 counter",
  "meta skuid": "meta skuid 0 counter",
  "meta mark set": "meta mark set meta mark | 0x10",
  "ct mark set": "ct mark set ct mark | 0x10",
  "meta priority set": 'meta priority set "1:2"',
  "ip dscp set": "ip dscp set 4",
  "ip6 dscp set": "ip6 dscp set 4",
  "ip ttl set": "ip ttl set 50",
  "ip6 hoplimit set": "ip6 hoplimit set 50",
  "notrack set": "notrack",
  "ct helper set": 'ct helper set "files"',
};

/** Whole rules, for other packets than the datagrams. */
const rules = {
  "tcp sport": `tcp sport ${tcpPort} tcp flags syn / syn,ack drop`,
  "tcp dport": "tcp dport 23 drop",
  "tcp flags": "tcp flags & (fin | syn) == fin | syn drop",
  "rt mtu": "tcp flags syn tcp option maxseg size set rt mtu",
  "tcp option maxseg set": "tcp flags syn tcp option maxseg size set 1000",
  icmp: "icmp type timestamp-request limit rate over 1/hour drop",
  icmpv6: "icmpv6 type mld-listener-query limit rate over 1/hour drop",
  igmp: "igmp type membership-query quota over 1 bytes drop",
  esp: "esp spi 1 meta length 100 drop",
  ah: "ah spi 1 meta length 100 drop",
  sctp: "sctp dport 1 meta length 100 drop",
  arp: "arp operation rrequest limit rate over 1/hour drop",
};

/** These treat the packets of a flow differently, or have an effect for each. The budgets end after the cache has learned. */
const perPacket = {
  length: "meta length < 100 drop",
  "UDP length": "udp length 700-800 drop",
  payload: `@th,96,32 ${evil} drop`,
  limit: "limit rate over 1/hour burst 250 packets drop",
  quota: "quota over 90 kbytes drop",
  numgen: "numgen inc mod 5 == 4 drop",
  "DSCP by length": "meta length < 100 ip dscp set 4",
  "TTL by payload": `@th,96,32 ${evil} ip6 hoplimit set 50`,
  "payload set": "@th,96,32 set 0x6f6f7073",
  dup: `dup to ${mirrorLink}`,
};

/** For the outer packets of VXLAN. The payload is that of an IPv4 datagram inside. */
const ofTunnel = {
  sender: { isServed: true, rule: "ip saddr != 10.77.0.0/16 drop" },
  TTL: { isServed: true, rule: "ip ttl set 50" },
  mark: { isServed: false, rule: "meta mark set meta mark | 0x20" },
  payload: { isServed: false, rule: `@th,496,32 ${evil} drop` },
};

const inetHooks = ["prerouting", "forward", "postrouting"];
const linkHooks = ["ingress", "egress"];
const hookedLinks: readonly LinkRole[] = ["way out", "wire", "container link", "heddle0"];
const helper = 'ct helper files { type "tftp" protocol udp; };';

function hooksFor(rule: string): readonly string[] {
  if (/\b(?:dup|arp)\b/.test(rule)) return linkHooks;
  if (/notrack|helper/.test(rule)) return ["prerouting"];
  if (/\b(?:oif|rt mtu|reject)/.test(rule)) return ["forward"];
  return /\b(?:ct|fib|nfproto)\b/.test(rule) ? inetHooks : [...inetHooks, ...linkHooks];
}

function ports(kind: UdpKind, round?: number): string {
  return `udp dport { ${portRanges(kind, round).map((range) => [...new Set(range)].join("-"))} }`;
}

function load(site: Site, name: string, hook: string, role: LinkRole, body: string): void {
  const isOnLink = linkHooks.includes(hook);
  const table = `${isOnLink ? "netdev" : "inet"} part_${name.replaceAll(/\W+/g, "_")}`;
  const place = `${hook} ${isOnLink ? `device ${site.links[role]}` : ""} priority ${body.includes("notrack") ? -300 : 0}`;
  const chains = `chain refuse { drop; }; chain rules { type filter hook ${place}; ${body}; };`;
  site.change(
    `nft 'table ${table} { ${body.includes("helper") ? helper : ""} ${chains} }'`,
    `nft delete table ${table}`,
  );
}

function flowsOf(site: Site, action: string, random: Random): string {
  const drawn = random.pick(families);
  const family: Family = /\b(?:ip6|ipv6)\b/.test(action) ? 6 : /\bip\b/.test(action) ? 4 : drawn;
  const { addresses } = random.pick(Object.values(site.twin.places));
  return `${ports("whole")} ${family === 4 ? "ip" : "ip6"} daddr ${addresses[family]}`;
}

export const nftParts: readonly Part[] = [
  ...Object.entries({ ...actions, ...rules }).map(
    ([name, text]): Part => ({
      name: `nft: ${name}`,
      isServed: true,
      ...(text.includes("helper") && { probe: `nft 'table inet probe { ${helper} }'` }),
      apply(site, random) {
        const body = name in rules ? text : `FLOWS ${text}`.replaceAll("FLOWS", flowsOf(site, text, random));
        load(site, name, random.pick(hooksFor(text)), random.pick(hookedLinks), body);
      },
    }),
  ),
  ...Object.entries(perPacket).flatMap(([kind, text]) =>
    hooksFor(text).map((hook): Part => {
      const name = `nft at ${hook}: ${kind}`;
      const body = rounds.map((round) => `${ports("mixed", round)} ${text}`).join("; ");
      return {
        name,
        isServed: false,
        apply: (site, random) => load(site, name, hook, random.pick(hookedLinks), body),
      };
    }),
  ),
  ...Object.entries(ofTunnel).flatMap(([kind, { isServed, rule }]) =>
    ["prerouting", "input", "output", "postrouting", ...linkHooks].map((hook): Part => {
      const name = `nft at ${hook}: ${kind} of VXLAN`;
      return { name, isServed, apply: (site) => load(site, name, hook, "uplink", `udp dport 4789 ${rule}`) };
    }),
  ),
  {
    name: "nft: DSCP by the flag PSH",
    isServed: false,
    apply: (site) => load(site, "psh", "forward", "uplink", "tcp flags psh ip dscp set 4"),
  },
];
