/**
 * The nftables table `heddle_services`, as text for nft(8): its JSON form of version 1.0.6 refuses such maps.
 *
 * - `random_N` draws one of N slots, `sticky` that of the client's address. The slot is kept in the packet's priority,
 *   which only the first packet of a connection passes, and looked up with the address and port. Slot 0 always exists:
 *   it serves a packet that drew a slot right before a change removed it.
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
 *
 * A packet that is inside a chain during a commit continues with the previous rules, but finds the new elements. A chain
 * of the same transaction is empty for it, and a deleted map has no elements; it would be refused. So new chains get a
 * transaction of their own, and an existing table is refilled.
 */
import { type Cidr, cidrFamily, type Family, familyOf, type Ip } from "../../base/addr/index.ts";
import { segmentLinks } from "../backends/index.ts";
import { hostPrefix } from "../entry/ownership.ts";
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

export const servicesTableName = "heddle_services";
const table = `inet ${servicesTableName}`;
const natPriority = -101;
const refusePriority = -1;
const sourcePriority = 99;
/** The same on every node, so that a client keeps its instance wherever its packets enter. */
const seed = "0x7272";
const transport = "meta l4proto { tcp, udp }";
const fixedNames = new Set([...mapNames, stickyChain, "prerouting", "output", "refuse", "source"]);
const drawingName = /^(?:(local)_|group(\d+)_)?(?:sticky|random_(\d+))$/;
const protocols = { 4: "ip", 6: "ip6" } as const;

/** The inputs of the rules; a change replaces the whole table. */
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

/** Succeeds also when there is no such table. */
export const removalScript = `add table ${table}\ndelete table ${table}\n`;

/** Replaces the whole table in one transaction. */
export function replaceScript(place: BalancingPlace, services: Iterable<ServiceElements>): string {
  return `${removalScript}${contents(place, [...services])}`;
}

/**
 * Returns the transactions that replace the contents of the listed table, but keep its maps and chains. Returns undefined
 * if the table has an object of another program.
 */
export function refillScripts(
  listed: readonly unknown[],
  place: BalancingPlace,
  services: readonly ServiceElements[],
): readonly string[] | undefined {
  const names = (listed as readonly Partial<Record<"chain" | "set" | "map", { name: string }>>[]).flatMap(
    ({ chain, set, map }) => (chain ?? set ?? map)?.name ?? [],
  );
  const isOwn = (name: string) => fixedNames.has(name) || drawingName.test(name);
  if (!names.every(isOwn)) return undefined;
  const flushes = mapNames
    .filter((name) => names.includes(name))
    .map((name) => `flush ${isSet(name) ? "set" : "map"} ${table} ${name}`);
  return transactions(drawingChains(chainsOf(services)), [
    `flush table ${table}`,
    ...flushes,
    contents(place, services),
  ]);
}

function contents(place: BalancingPlace, all: readonly ServiceElements[]): string {
  const unused: readonly MapName[] = [
    ...(place.hasPublic ? [] : publicMapNames),
    ...(place.clients ? [] : networkMapNames),
  ];
  const needed = mapNames.filter((name) => !unused.includes(name));
  return [
    `add table ${table}`,
    ...needed.map((name) => `add ${isSet(name) ? "set" : "map"} ${table} ${name} { ${types[name]} }`),
    ...drawingChains([stickyChain, ...chainsOf(all)]),
    ...hooks(place),
    ...mapNames.flatMap((name) =>
      elementLines(
        "add",
        name,
        all.flatMap(({ maps }) => [...(maps[name] ?? [])]),
      ),
    ),
    "",
  ].join("\n");
}

/** A service's elements before and after a change. */
export interface ElementChange {
  readonly before: ServiceElements;
  readonly after: ServiceElements;
}

/**
 * Returns the transactions that change elements; none when nothing changed. Chains that no service needs any more stay;
 * `chains` are those that exist.
 */
export function changeScripts(
  changes: readonly ElementChange[],
  chains: ReadonlySet<string>,
): readonly string[] {
  const deletes: string[] = [];
  const adds: string[] = [];
  for (const name of mapNames) {
    const isOther = (map: ReadonlyMap<string, string> | undefined) => (element: readonly [string, string]) =>
      map?.get(element[0]) !== element[1];
    const gone = changes.flatMap(({ before, after }) =>
      [...(before.maps[name] ?? [])].filter(isOther(after.maps[name])),
    );
    const made = changes.flatMap(({ before, after }) =>
      [...(after.maps[name] ?? [])].filter(isOther(before.maps[name])),
    );
    deletes.push(...elementLines("delete", name, gone));
    adds.push(...elementLines("add", name, made));
  }
  const missing = chainsOf(changes.map(({ after }) => after)).filter((chain) => !chains.has(chain));
  return transactions(drawingChains(missing), [...deletes, ...adds]);
}

function transactions(...scripts: readonly (readonly string[])[]): readonly string[] {
  return scripts.filter((lines) => lines.length > 0).map((lines) => `${lines.join("\n")}\n`);
}

const types: Readonly<Record<MapName, string>> = {
  services4: "type ipv4_addr . inet_service : verdict;",
  services6: "type ipv6_addr . inet_service : verdict;",
  instances4: "type ipv4_addr . inet_service . classid : ipv4_addr . inet_service;",
  instances6: "type ipv6_addr . inet_service . classid : ipv6_addr . inet_service;",
  own4: "type ipv4_addr . ipv4_addr . ipv4_addr;",
  own6: "type ipv6_addr . ipv6_addr . ipv6_addr;",
  public4: "type ipv4_addr;",
  public6: "type ipv6_addr;",
  outside4: "type ipv4_addr . inet_service : verdict;",
  outside6: "type ipv6_addr . inet_service : verdict;",
  networks4: "type ipv4_addr . inet_service . classid : verdict;",
  networks6: "type ipv6_addr . inet_service . classid : verdict;",
};

function isSet(name: MapName): boolean {
  return name.startsWith("own") || name.startsWith("public");
}

/** The addresses that the table balances: a CIDR, or a set. */
interface Destination {
  readonly range: string;
  readonly family: Family;
}

function hooks(place: BalancingPlace): readonly string[] {
  const publicFamilies = place.hasPublic ? ([4, 6] as const) : [];
  const destinations = [
    ...place.ranges.map((range) => ({ range, family: cidrFamily(range) })),
    ...publicFamilies.map((family) => ({ range: `@public${family}`, family })),
  ].map((destination) => ({ ...destination, ip: protocols[destination.family] }));
  const lookup = (map: string, family: Family) =>
    `${transport} ${protocols[family]} daddr . th dport vmap @${map}${family}`;
  const translate = (hook: "prerouting" | "output") => [
    `add chain ${table} ${hook} { type nat hook ${hook} priority ${natPriority}; policy accept; }`,
    ...[
      ...(hook === "prerouting" ? publicFamilies : []).map(
        (family) => `iifname != "${hostPrefix}*" ${lookup("outside", family)}`,
      ),
      ...(hook === "prerouting" ? networkRules(place) : []),
      ...[...new Set(destinations.map(({ family }) => family))].map((family) => lookup("services", family)),
      ...destinations.map(({ range, ip }) => `${ip} daddr ${range} dnat ${ip} to ${ip} daddr`),
    ].map((rule) => `add rule ${table} ${hook} ${rule}`),
  ];
  return [
    ...translate("prerouting"),
    ...translate("output"),
    `add chain ${table} refuse { type filter hook input priority ${refusePriority}; policy accept; }`,
    ...destinations.flatMap(({ range, ip }) => [
      `add rule ${table} refuse ${ip} daddr ${range} ct state new meta l4proto tcp reject with tcp reset`,
      `add rule ${table} refuse ${ip} daddr ${range} ct state new meta l4proto != { icmp, ipv6-icmp } reject`,
    ]),
    `add chain ${table} source { type nat hook postrouting priority ${sourcePriority}; policy accept; }`,
    ...destinations
      .flatMap((destination) => sourceRules(destination, place))
      .map((rule) => `add rule ${table} source ${rule}`),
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

function chainsOf(services: readonly ServiceElements[]): readonly string[] {
  return [...new Set(services.flatMap(({ chains }) => [...chains]))];
}

/** The name of a chain determines its rules. */
function drawingChains(names: readonly string[]): readonly string[] {
  const lookups = ([4, 6] as const).map((family) => {
    const ip = protocols[family];
    const key = `${ip} daddr . th dport . meta priority`;
    return `${transport} dnat ${ip} to ${key} map @instances${family}`;
  });
  return names.flatMap((chain) => {
    const [, local, group = 0, size] = drawingName.exec(chain) ?? [];
    const first = local ? localSlots.first : Number(group) * groupSlots;
    const numbers = size
      ? [`numgen random mod ${size}`]
      : Object.values(protocols).map(
          (ip) => `jhash ${ip} saddr mod ${serviceSlots.stickySlots} seed ${seed}`,
        );
    const draw = numbers.map((number) => `meta priority set ${number}${first > 0 ? ` offset ${first}` : ""}`);
    const rules = [...draw, ...lookups, `meta priority set ${slotText(first)}`, ...lookups];
    return [`add chain ${table} ${chain}`, ...rules.map((rule) => `add rule ${table} ${chain} ${rule}`)];
  });
}

function elementLines(
  verb: "add" | "delete",
  name: MapName,
  elements: readonly (readonly [string, string])[],
): readonly string[] {
  if (elements.length === 0) return [];
  const items = elements.map(([key, value]) =>
    verb === "delete" || value === "" ? key : `${key} : ${value}`,
  );
  return [`${verb} element ${table} ${name} { ${items.join(", ")} }`];
}
