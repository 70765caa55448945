/**
 * The nftables table `heddle_services`, as text for nft(8): its JSON form of version 1.0.6 refuses such maps.
 *
 * - `random_N` draws one of N slots, `sticky` that of the client's address. The slot is kept in the packet's priority,
 *   which only the first packet of a connection passes, and looked up with the address and port. Slot 0 always exists:
 *   it serves a packet that drew a slot right before a change removed it.
 * - An address that forwards every port is in `whole…` and `hosts…`, whose keys have no port.
 * - Both NAT hooks run just before the usual priority, because a service address counts as local on every node: ports
 *   that Docker or Heddle publish on all local addresses must not take its packets. A packet to a port without an
 *   instance keeps its destination for the same reason.
 * - `refuse` answers such packets at once. Programs of the node that listen on all addresses are not reached.
 * - `source` changes the source where replies would not pass this node's NAT. An instance that reaches itself would reply
 *   to itself directly. The node has chosen its own source for the service address, and not for the path to the instance.
 *   A host that uses the node as its gateway would get the replies of other nodes directly.
 * - Public addresses have the same rules, by the sets `public…` instead of a range. A client that is no container of this
 *   node is looked up in `outside…` first, whose `local_…` chains draw among this node's instances.
 * - While networks divide a service, a container is looked up in `networks…` first, by the number of its network. The
 *   `group…` chains draw among the instances that this network reaches.
 */
import { type Cidr, cidrFamily, type Family, familyOf, type Ip } from "../../../../base/addr/index.ts";
import {
  baseChain,
  type Chain,
  type Elements,
  hostPrefix,
  namedSet,
  regularChain,
  segmentLinks,
  type Table,
} from "../../../../overlay/index.ts";
import { declared } from "../../declared.ts";
import {
  groupSlots,
  localSlots,
  type MapName,
  mapNames,
  networkMapNames,
  publicMapNames,
  type ServiceElements,
  slotText,
  stickyChain,
} from "./elements.ts";
import { serviceSlots } from "./slots.ts";

const natPriority = -101;
const refusePriority = -1;
const sourcePriority = 99;
/** The same on every node, so that a client keeps its instance wherever its packets enter. */
const seed = "0x7272";
const transport = "meta l4proto { tcp, udp }";
const drawingName = /^(?:(local)_|group(\d+)_)?(?:sticky|random_(\d+))$/;
const protocols = { 4: "ip", 6: "ip6" } as const;

/** The inputs of the rules. */
export interface BalancingPlace {
  /** At most one per family. */
  readonly ranges: readonly Cidr[];
  /** Pools of the fabric's networks. */
  readonly pools: readonly Cidr[];
  /** The node's own addresses in these pools, from which it reaches containers; at most one per family. */
  readonly fabric: readonly Ip[];
  /** Pools in which a policy grants the node more than others. Outside clients keep their own address there. */
  readonly guarded?: readonly Cidr[];
  /** Some service has `outside`. */
  readonly hasPublic?: true;
  /** All networks, if some service has `byNetwork`. */
  readonly clients?: readonly { readonly name: string; readonly pools: readonly Cidr[] }[];
}

/**
 * Returns no table without ranges and public addresses. Each service is one group of elements in each map.
 * @param chains the names of the chains that draw slots, except `sticky`
 */
export function balancingTables(
  place: BalancingPlace,
  services: ReadonlyMap<string, { readonly elements: ServiceElements }>,
  chains: Iterable<string>,
): readonly Table[] {
  if (place.ranges.length === 0 && !place.hasPublic) return [];
  const unused: readonly MapName[] = [
    ...(place.hasPublic ? [] : publicMapNames),
    ...(place.clients ? [] : networkMapNames),
  ];
  const maps = mapNames
    .filter((name) => !unused.includes(name))
    .map((name) => {
      const groups = new Map<string, Elements>();
      for (const [service, { elements }] of services)
        if (elements.maps[name]) groups.set(service, elements.maps[name]);
      return namedSet(name, types[name], groups);
    });
  const parts = [...maps, ...[stickyChain, ...chains].map(drawingChain), ...hooks(place)];
  return [{ ...declared.tables.services, parts }];
}

const types: Readonly<Record<MapName, string>> = {
  services4: "ipv4_addr . inet_service : verdict",
  services6: "ipv6_addr . inet_service : verdict",
  instances4: "ipv4_addr . inet_service . classid : ipv4_addr . inet_service",
  instances6: "ipv6_addr . inet_service . classid : ipv6_addr . inet_service",
  whole4: "ipv4_addr : verdict",
  whole6: "ipv6_addr : verdict",
  hosts4: "ipv4_addr . classid : ipv4_addr",
  hosts6: "ipv6_addr . classid : ipv6_addr",
  own4: "ipv4_addr . ipv4_addr . ipv4_addr",
  own6: "ipv6_addr . ipv6_addr . ipv6_addr",
  public4: "ipv4_addr",
  public6: "ipv6_addr",
  outside4: "ipv4_addr . inet_service : verdict",
  outside6: "ipv6_addr . inet_service : verdict",
  networks4: "ipv4_addr . inet_service . classid : verdict",
  networks6: "ipv6_addr . inet_service . classid : verdict",
};

/** The addresses that the table balances: a CIDR, or a set. */
interface Destination {
  readonly range: string;
  readonly family: Family;
}

function hooks(place: BalancingPlace): readonly Chain[] {
  const publicFamilies = place.hasPublic ? ([4, 6] as const) : [];
  const destinations = [
    ...place.ranges.map((range) => ({ range, family: cidrFamily(range) })),
    ...publicFamilies.map((family) => ({ range: `@public${family}`, family })),
  ].map((destination) => ({ ...destination, ip: protocols[destination.family] }));
  const lookup = (map: string, family: Family) =>
    `${transport} ${protocols[family]} daddr . th dport vmap @${map}${family}`;
  const translate = (hook: "prerouting" | "output") =>
    baseChain({ name: hook, type: "nat", hook, priority: natPriority }, [
      ...(hook === "prerouting" ? publicFamilies : []).map(
        (family) => `iifname != "${hostPrefix}*" ${lookup("outside", family)}`,
      ),
      ...(hook === "prerouting" ? networkRules(place) : []),
      ...[...new Set(destinations.map(({ family }) => family))].flatMap((family) => [
        lookup("services", family),
        `${transport} ${protocols[family]} daddr vmap @whole${family}`,
      ]),
      ...destinations.map(({ range, ip }) => `${ip} daddr ${range} dnat ${ip} to ${ip} daddr`),
    ]);
  return [
    translate("prerouting"),
    translate("output"),
    baseChain(
      { name: "refuse", hook: "input", priority: refusePriority },
      destinations.flatMap(({ range, ip }) => [
        `${ip} daddr ${range} ct state new meta l4proto tcp reject with tcp reset`,
        `${ip} daddr ${range} ct state new meta l4proto != { icmp, ipv6-icmp } reject`,
      ]),
    ),
    baseChain(
      { name: "source", type: "nat", hook: "postrouting", priority: sourcePriority },
      destinations.flatMap((destination) => sourceRules(destination, place)),
    ),
  ];
}

function networkRules({ ranges, clients = [] }: BalancingPlace): readonly string[] {
  return ranges.flatMap((range) => {
    const family = cidrFamily(range);
    const ip = protocols[family];
    const numbers = clients.flatMap(({ pools }, i) =>
      pools.filter((pool) => cidrFamily(pool) === family).map((pool) => `${pool} : ${slotText(i + 1)}`),
    );
    const number = `meta priority set ${ip} saddr map { ${numbers.join(", ")} }`;
    const lookup = `${ip} daddr . th dport . meta priority vmap @networks${family}`;
    return numbers.length === 0 ? [] : [`${ip} daddr ${range} ${transport} ${number} ${lookup}`];
  });
}

function sourceRules(
  { range, family }: Destination,
  { pools, fabric, guarded = [] }: BalancingPlace,
): readonly string[] {
  const ip = protocols[family];
  const address = fabric.find((each) => familyOf(each) === family);
  /** Returns no rule for an empty list, which nft refuses. */
  const ruleFor = (all: readonly Cidr[], rule: (list: string) => string) => {
    const within = all.filter((pool) => cidrFamily(pool) === family);
    return within.length === 0 ? [] : [rule(`{ ${within.join(", ")} }`)];
  };
  const translated = `ct status dnat ct original ${ip} daddr`;
  const balanced = `${translated} ${range}`;
  const foreign = `${balanced} fib saddr type != local`;
  return [
    `${translated} . ${ip} saddr . ${ip} daddr @own${family} masquerade`,
    ...ruleFor(pools, (list) => `${foreign} ${ip} saddr ${list} accept`),
    ...ruleFor(guarded, (list) => `${foreign} ${ip} daddr ${list} accept`),
    `${foreign} oifname "${hostPrefix}*" oifname != "${segmentLinks.bridge}*" accept`,
    ...(address ? ruleFor(pools, (list) => `${balanced} ${ip} daddr ${list} snat ${ip} to ${address}`) : []),
    `${balanced} masquerade`,
  ];
}

const instanceLookups = ([4, 6] as const).flatMap((family) => {
  const ip = protocols[family];
  return [
    `${transport} dnat ${ip} to ${ip} daddr . th dport . meta priority map @instances${family}`,
    `dnat ${ip} to ${ip} daddr . meta priority map @hosts${family}`,
  ];
});

/** The name of a chain determines its rules. */
function drawingChain(name: string): Chain {
  const [, local, group = 0, size] = drawingName.exec(name) ?? [];
  const first = local ? localSlots.first : Number(group) * groupSlots;
  const numbers = size
    ? [`numgen random mod ${size}`]
    : Object.values(protocols).map((ip) => `jhash ${ip} saddr mod ${serviceSlots.stickySlots} seed ${seed}`);
  const draw = numbers.map((number) => `meta priority set ${number}${first > 0 ? ` offset ${first}` : ""}`);
  return regularChain(name, [
    ...draw,
    ...instanceLookups,
    `meta priority set ${slotText(first)}`,
    ...instanceLookups,
  ]);
}
