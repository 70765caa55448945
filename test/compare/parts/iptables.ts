/**
 * Rules of iptables, by the names of host/firewalls/known/iptables.ts. Each is loaded by iptables-nft or iptables-legacy, at
 * random. A rule for whole flows concerns one destination, so that many such rules still leave flows to cache.
 */
import type { Random } from "../../chaos/simulation/random.ts";
import { portRanges, rounds, type UdpKind } from "../ports.ts";
import type { Site } from "../site.ts";
import { type Family, families } from "../twins.ts";
import type { Part } from "./part.ts";

interface Case {
  /** Each is the end of a rule. */
  readonly rules: readonly string[];
  readonly family?: Family;
  /** Default: one of `chains`. */
  readonly chain?: string;
  /** The rules name their own protocol, and so concern no datagrams. */
  readonly isWhole?: boolean;
}

const chains = [
  "mangle PREROUTING",
  "mangle FORWARD",
  "filter FORWARD",
  "security FORWARD",
  "mangle POSTROUTING",
];
const forward = { chain: "filter FORWARD" };
const mangle = { chain: "mangle PREROUTING" };
const raw = { chain: "raw PREROUTING" };
const dropping = (...matches: readonly string[]) => ({ rules: matches.map((match) => `${match} -j DROP`) });
const logging = (match: string) => ({ rules: [`${match} -j LOG`] });
const target = (...targets: readonly string[]) => ({ rules: targets.map((each) => `-j ${each}`) });

export const iptablesCases: Readonly<Record<string, Case>> = {
  ip: { ...dropping("-s 10.90.0.0/16 -i hd+ ! -o heddle0 ! -f"), ...forward, family: 4 },
  tcp: {
    ...dropping("-p tcp -d ::/0 --sport 1024: --dport 7000 --tcp-flags SYN,FIN SYN,FIN"),
    family: 6,
    isWhole: true,
  },
  udp: dropping("-m udp --sport 10000:29999 --dport 7000:7099"),
  multiport: dropping(
    "-m multiport --sports 53,123",
    "-m multiport --dports 7020,7022",
    "-m multiport --ports 7021",
  ),
  iprange: {
    ...dropping("-m iprange --src-range 10.90.0.0-10.90.255.255 --dst-range 10.0.0.0-10.99.0.0"),
    family: 4,
  },
  set: { ...dropping("-m set --match-set containers src"), family: 4 },
  addrtype: {
    ...dropping(
      "-m addrtype --src-type LOCAL --limit-iface-in",
      "-m addrtype --dst-type UNICAST --limit-iface-out",
    ),
    ...forward,
  },
  rpfilter: {
    ...dropping("-m rpfilter --invert", "-m rpfilter --loose --validmark --accept-local"),
    ...mangle,
  },
  state: { ...dropping("-m state --state ESTABLISHED -m hl --hl-lt 40"), family: 6 },
  conntrack: {
    ...dropping(
      "-m conntrack --ctstate DNAT --ctstatus SEEN_REPLY --ctdir ORIGINAL --ctproto udp -m ttl --ttl-lt 40",
      "-m conntrack --ctorigsrc 10.90.0.0/16 --ctorigdst 10.0.0.0/8 --ctreplsrc 10.0.0.0/8 --ctrepldst 10.77.0.0/16",
      "-m conntrack --ctorigsrcport 10000:29999 --ctorigdstport 7021 --ctreplsrcport 7021 --ctrepldstport 10000:29999",
    ),
    family: 4,
  },
  mark: dropping("-m mark --mark 0/0x10"),
  connmark: dropping("-m connmark --mark 0/0x10"),
  dscp: dropping("-m dscp --dscp 0"),
  ttl: { ...dropping("-m ttl --ttl-eq 50", "-m ttl --ttl-lt 40", "-m ttl --ttl-gt 64"), family: 4 },
  hl: { ...dropping("-m hl --hl-eq 50", "-m hl --hl-lt 40", "-m hl --hl-gt 64"), family: 6 },
  pkttype: dropping("-m pkttype --pkt-type unicast"),
  physdev: {
    ...dropping(
      "-m physdev --physdev-in eth0 --physdev-is-in",
      "-m physdev --physdev-out eth0 --physdev-is-out --physdev-is-bridged",
    ),
    ...forward,
  },
  comment: dropping("-m comment --comment 'no -m limit here'"),
  icmp: { ...dropping("-p icmp -m icmp --icmp-type 13 -m limit"), family: 4, isWhole: true },
  icmp6: { ...dropping("-p icmpv6 -m icmp6 --icmpv6-type 130 -m limit"), family: 6, isWhole: true },
  rt: { ...dropping("-m rt --rt-type 0 -m limit"), family: 6 },
  frag: { ...dropping("-m frag --fragmore -m limit"), family: 6 },
  limit: logging("-m limit --limit 1/minute"),
  length: logging("-m length --length 500:"),
  statistic: logging("-m statistic --mode nth --every 2 --packet 0"),
  string: logging("-m string --algo bm --string evil"),
  mac: { ...logging("-m mac ! --mac-source 02:00:00:00:00:01"), ...forward },
  owner: { ...logging("-m owner --uid-owner 0"), chain: "mangle POSTROUTING" },
  ACCEPT: { rules: ["-m ttl --ttl-gt 40 -j ACCEPT", "-j DROP"], family: 4 },
  DROP: target("DROP"),
  REJECT: { ...target("REJECT"), ...forward },
  RETURN: { rules: ["-m hl --hl-gt 40 -j RETURN", "-j DROP"], family: 6 },
  LOG: target("LOG"),
  NFLOG: target("NFLOG"),
  MARK: { ...target("MARK --or-mark 0x10"), ...mangle },
  CONNMARK: target("CONNMARK --or-mark 0x10"),
  CLASSIFY: { ...target("CLASSIFY --set-class 1:2"), chain: "mangle POSTROUTING" },
  DSCP: { ...target("DSCP --set-dscp 4"), ...mangle },
  TTL: { ...target("TTL --ttl-set 50"), ...mangle, family: 4 },
  HL: { ...target("HL --hl-set 50"), ...mangle, family: 6 },
  TCPMSS: {
    rules: ["-p tcp --tcp-flags SYN,RST SYN -j TCPMSS --set-mss 1000"],
    chain: "mangle FORWARD",
    isWhole: true,
  },
  NOTRACK: { ...target("NOTRACK"), ...raw },
  CT: { ...target("CT --notrack"), ...raw },
  "CT with a helper": { ...target("CT --helper tftp"), ...raw },
};

/** These treat the packets of a flow differently. The budgets end after the cache has learned. */
const perPacket = {
  length: "-m length --length 0:100 -j DROP",
  string: "-m string --algo bm --string evil -j DROP",
  limit: "-m limit --limit 1/hour --limit-burst 250 -j ACCEPT",
  quota: "-m quota --quota 90000 -j ACCEPT",
  statistic: "-m statistic --mode nth --every 5 --packet 4 -j DROP",
  connbytes: "-m connbytes --connbytes 120: --connbytes-dir original --connbytes-mode packets -j DROP",
};

const probes: Readonly<Record<string, string>> = {
  set: "ipset create probe hash:net",
  "CT with a helper": "iptables -t raw -A PREROUTING -p udp -j CT --helper tftp",
};

function ports(kind: UdpKind, round?: number): string {
  return `-p udp -m multiport --dports ${portRanges(kind, round).map((range) => [...new Set(range)].join(":"))}`;
}

function load(site: Site, random: Random, family: Family, place: string, rules: readonly string[]): void {
  const [table, chain] = place.split(" ");
  const program = `${family === 4 ? "iptables" : "ip6tables"}-${random.pick(["nft", "legacy"])} -w -t ${table}`;
  // A rule with a state cannot always be found again by its text. Undoing in reverse order leaves these rules first.
  const insertions = rules.toReversed().map((rule) => `${program} -I ${chain} ${rule}`);
  site.change(insertions.join("; "), rules.map(() => `${program} -D ${chain} 1`).join("; "));
}

export const iptablesParts: readonly Part[] = [
  ...Object.entries(iptablesCases).map(
    ([name, each]): Part => ({
      name: `iptables: ${name}`,
      isServed: true,
      ...(probes[name] && { probe: probes[name] }),
      apply(site, random) {
        const { family = random.pick(families), chain = random.pick(chains), rules, isWhole } = each;
        const { addresses } = random.pick(Object.values(site.twin.places));
        // iptables-nft releases a set only some time after its rule, so the set stays.
        if (name === "set")
          site.change("ipset -! create containers hash:net; ipset -! add containers 10.90.0.0/16", "");
        const flows = isWhole ? "" : `-d ${addresses[family]} ${ports("whole")}`;
        load(
          site,
          random,
          family,
          chain,
          rules.map((rule) => `${flows} ${rule}`),
        );
      },
    }),
  ),
  ...Object.entries(perPacket).map(
    ([name, rule]): Part => ({
      name: `iptables: ${name} with an effect`,
      isServed: false,
      apply(site, random) {
        const rest = rule.endsWith("ACCEPT") ? [`${ports("mixed")} -j DROP`] : [];
        const rules = [...rounds.map((round) => `${ports("mixed", round)} ${rule}`), ...rest];
        load(site, random, random.pick(families), random.pick(chains), rules);
      },
    }),
  ),
];
