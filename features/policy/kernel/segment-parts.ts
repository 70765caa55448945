/**
 * The additional rules for layer-2 networks with a policy. Their containers exchange frames without the host's routing.
 * br_netfilter shows the IP packets among them to `inet heddle_policy`, but without their ports, and a broadcast,
 * multicast or link-local address names no endpoint. So a frame from or to a restricted port takes three steps:
 *
 * 1. `bridge heddle_policy` tags it with the number of its destination port, in the packet's priority.
 * 2. `inet heddle_policy` finds the endpoint's chain by that tag, and removes the tag from an accepted packet.
 * 3. `bridge heddle_policy` drops the frame if it still has a tag: it is not IP, or br_netfilter is off.
 *
 * ARP and neighbour discovery always pass. A port may use only its own source addresses, because policies trust them.
 *
 * A port in audit mode has a tag of another class, for which step 3 drops nothing. Its veth pair clears the priority.
 *
 * While a table is replaced, its maps lose their elements before its rules and plain sets do. So each map has a rule
 * beside it that closes a restricted port when the lookup fails.
 */
import { type Cidr, cidrFamily, familyOf } from "../../../base/addr/index.ts";
import {
  baseChain,
  families,
  namedSet,
  oneGroup,
  type Part,
  quoted,
  refusalChainsText,
  refuseText,
  segmentLinks,
  tunnelLinks,
} from "../../../overlay/index.ts";
import { isAuditChain, isRestricting } from "./endpoint-chain.ts";
import { type Direction, directions, open, type SegmentPort, type SegmentTable } from "./filter-table.ts";

/** Around the hooks of br_netfilter, after the chain `ingress`, and before all other source NAT. */
const priorities = { beforeIp: -200, afterIp: 200, untag: 2, keepSource: 98 } as const;

const tagOf = (number: number) => `7272:${number.toString(16)}`;
const auditTagOf = (number: number) => `7273:${number.toString(16)}`;
const isTagged = `meta priority & ffff:0 == ${tagOf(0)}`;
const unchecked = refuseText("unchecked");
const unknownPort = 0xffff;
const isVlan = "ether type { 0x8100, 0x88a8 }";
const isLinkLocal = "ip6 saddr { ::, fe80::/10 }";
/** No routed packet has this hop limit (RFC 4861 section 7.1). */
const isDiscovery = "ip6 hoplimit 255 icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert }";

/** A set or map, with the elements that a port has in it. */
interface PortSet {
  readonly table: "packets" | "frames";
  readonly name: string;
  readonly type: string;
  readonly of: (port: SegmentPort) => readonly (string | readonly [key: string, value: string])[];
}

const portSets: readonly PortSet[] = [
  {
    table: "frames",
    name: "ports",
    type: "ifname",
    of: ({ name, isGuarded }) => (isGuarded ? [quoted(name)] : []),
  },
  {
    table: "frames",
    name: "senders",
    type: "ifname",
    of: ({ name, egress }) => (isRestricting(egress) ? [quoted(name)] : []),
  },
  {
    table: "frames",
    name: "restricted_receivers",
    type: "ifname",
    of: ({ name, ingress }) => (isRestricting(ingress) ? [quoted(name)] : []),
  },
  {
    table: "frames",
    name: "receivers",
    type: "ifname : classid",
    of: (port) =>
      tagsOf(port)
        .slice(0, 1)
        .map((tag) => [quoted(port.name), tag] as const),
  },
  {
    table: "packets",
    name: "receivers",
    type: "classid : verdict",
    of: (port) => tagsOf(port).map((tag) => [tag, `jump ${port.ingress}`] as const),
  },
  ...families.flatMap(({ family, type }): PortSet[] => {
    const ipsOf = ({ ips, isGuarded }: SegmentPort) =>
      ips.filter((ip) => isGuarded && familyOf(ip) === family);
    return [
      {
        table: "frames",
        name: `sources${family}`,
        type: `ifname . ${type}`,
        of: (port) => ipsOf(port).map((ip) => `${quoted(port.name)} . ${ip}`),
      },
      ...(["frames", "packets"] as const).map((table) => ({
        table,
        name: `addresses${family}`,
        type,
        of: ipsOf,
      })),
      {
        table: "packets",
        name: `hairpin${family}`,
        type: `${type} . ${type}`,
        of: (port) => ipsOf(port).map((ip) => `${ip} . ${ip}`),
      },
      ...directions.map((direction) => ({
        table: "packets" as const,
        name: `${direction}_restricted${family}`,
        type,
        of: (port: SegmentPort) => (isRestricting(port[direction]) ? ipsOf(port) : []),
      })),
    ];
  }),
];

/** Returns the tag of frames to a port, and in audit mode also that of frames from a restricted sender. */
function tagsOf({ number, ingress }: SegmentPort): readonly string[] {
  if (ingress === open) return [];
  return isAuditChain(ingress) ? [auditTagOf(number), tagOf(number)] : [tagOf(number)];
}

/** Returns the parts of the bridge table, and the further parts of the `inet` table. */
export function segmentParts({
  pools,
  ports,
}: SegmentTable): Readonly<Record<PortSet["table"], readonly Part[]>> {
  const setsOf = (wanted: PortSet["table"]) =>
    portSets
      .filter(({ table }) => table === wanted)
      .map(({ name, type, of }) => namedSet(name, type, oneGroup(ports.flatMap(of))));
  return {
    frames: [...refusalChainsText, ...setsOf("frames"), ...frameChains()],
    packets: [...setsOf("packets"), ...packetChains(pools)],
  };
}

/** Returns the rules that go around those of a direction's base chain. */
export function segmentRules(direction: Direction): Readonly<Record<"first" | "last", readonly string[]>> {
  const isIngress = direction === "ingress";
  const byTag = ["meta priority vmap @receivers", `${isTagged} meta priority != ${tagOf(0)} ${unchecked}`];
  const byAddress = families.map(
    ({ family, ip }) =>
      `${ip} ${isIngress ? "daddr" : "saddr"} @${direction}_restricted${family} ${unchecked}`,
  );
  return { first: [`${isDiscovery} accept`], last: [...(isIngress ? byTag : []), ...byAddress] };
}

function frameChains(): readonly Part[] {
  return [
    baseChain({ name: "antispoof", hook: "prerouting", priority: priorities.beforeIp }, [
      ...returned(`${segmentLinks.tunnel}*`),
      "iifname != @ports accept",
      `${isVlan} ${refuseText("source:forged")}`,
      "iifname . ip saddr @sources4 accept",
      "iifname . ip6 saddr @sources6 accept",
      "iifname . arp saddr ip @sources4 accept",
      `${isLinkLocal} accept`,
      `ether type { ip, ip6, arp } ${refuseText("source:forged")}`,
    ]),
    baseChain({ name: "add_tag", hook: "forward", priority: priorities.beforeIp }, [
      "ether type arp accept",
      `${isDiscovery} accept`,
      // The chain `egress` finds an endpoint by its source address.
      `iifname @senders ${isLinkLocal} ${unchecked}`,
      `iifname @senders meta priority set ${tagOf(0)}`,
      `oifname @restricted_receivers meta priority set ${tagOf(unknownPort)}`,
      "meta priority set oifname map @receivers",
      `meta priority & ffff:0 == ${auditTagOf(0)} iifname @senders meta priority set meta priority ^ 1:0`,
    ]),
    baseChain({ name: "unchecked", hook: "forward", priority: priorities.afterIp }, [
      `${isTagged} ${unchecked}`,
    ]),
  ];
}

function packetChains(pools: readonly Cidr[]): readonly Part[] {
  return [
    baseChain(
      { name: "antispoof", hook: "prerouting", priority: priorities.beforeIp },
      returned(tunnelLinks),
    ),
    baseChain({ name: "untag", hook: "forward", priority: priorities.untag }, [
      `${isTagged} meta priority set none`,
    ]),
    baseChain(
      { name: "keep_source", type: "nat", hook: "postrouting", priority: priorities.keepSource },
      pools.map(keepSource),
    ),
  ];
}

/** The row `returned` of nft/source-table.ts, for the ports' addresses. With a policy, no other node can have them. */
function returned(tunnels: string): readonly string[] {
  return families.map(
    ({ family, ip }) =>
      `iifname "${tunnels}" ${ip} saddr @addresses${family} ${refuseText("source:returned")} comment "returned"`,
  );
}

/**
 * `inet heddle` masquerades a translated connection within a segment, so that its replies pass the host. That would hide the
 * client of a service address from the instance's policy. With br_netfilter, the bridge translates the replies.
 */
function keepSource(pool: Cidr): string {
  const { family, ip } = cidrFamily(pool) === 4 ? families[0] : families[1];
  const isWithin = `${ip} saddr ${pool} ${ip} daddr ${pool}`;
  return `ct status dnat ${isWithin} ${ip} saddr . ${ip} daddr != @hairpin${family} snat ${ip} to ${ip} saddr`;
}
