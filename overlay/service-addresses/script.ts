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
 *
 * A packet that is inside a chain during a commit continues with the previous rules, but finds the new elements. A chain
 * of the same transaction is empty for it, and a deleted map has no elements; it would be refused. So new chains get a
 * transaction of their own, and an existing table is refilled.
 */
import { type Cidr, cidrFamily, familyOf, type Ip } from "../../base/addr/index.ts";
import { segmentLinks } from "../backends/index.ts";
import { hostPrefix } from "../entry/index.ts";
import { type MapName, mapNames, randomChain, type ServiceElements, stickyChain } from "./elements.ts";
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
  const isOwn = (name: string) => fixedNames.has(name) || /^random_\d+$/.test(name);
  if (!names.every(isOwn)) return undefined;
  const sizes = new Set(services.flatMap((each) => [...each.sizes]));
  const flushes = mapNames.map((name) => `flush ${isSet(name) ? "set" : "map"} ${table} ${name}`);
  return transactions(randomChains(sizes), [`flush table ${table}`, ...flushes, contents(place, services)]);
}

function contents(place: BalancingPlace, all: readonly ServiceElements[]): string {
  const sizes = new Set(all.flatMap((each) => [...each.sizes]));
  return [
    `add table ${table}`,
    ...mapNames.map((name) => `add ${isSet(name) ? "set" : "map"} ${table} ${name} { ${types[name]} }`),
    ...drawingChain(stickyChain, stickySlot),
    ...randomChains(sizes),
    ...hooks(place),
    ...mapNames.flatMap((name) =>
      elementLines(
        "add",
        name,
        all.flatMap(({ maps }) => [...maps[name]]),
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
 * `chains` are the sizes of those that exist.
 */
export function changeScripts(
  changes: readonly ElementChange[],
  chains: ReadonlySet<number>,
): readonly string[] {
  const deletes: string[] = [];
  const adds: string[] = [];
  for (const name of mapNames) {
    const isOther = (map: ReadonlyMap<string, string>) => (element: readonly [string, string]) =>
      map.get(element[0]) !== element[1];
    const gone = changes.flatMap(({ before, after }) =>
      [...before.maps[name]].filter(isOther(after.maps[name])),
    );
    const made = changes.flatMap(({ before, after }) =>
      [...after.maps[name]].filter(isOther(before.maps[name])),
    );
    deletes.push(...elementLines("delete", name, gone));
    adds.push(...elementLines("add", name, made));
  }
  const sizes = new Set(changes.flatMap(({ after }) => [...after.sizes]).filter((size) => !chains.has(size)));
  return transactions(randomChains(sizes), [...deletes, ...adds]);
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
};

function isSet(name: MapName): boolean {
  return name === "own4" || name === "own6";
}

function hooks(place: BalancingPlace): readonly string[] {
  const families = place.ranges.map((range) => {
    const family = cidrFamily(range);
    return { range, family, ip: protocols[family] };
  });
  const translate = (hook: "prerouting" | "output") => [
    `add chain ${table} ${hook} { type nat hook ${hook} priority ${natPriority}; policy accept; }`,
    ...families.map(
      ({ family, ip }) =>
        `add rule ${table} ${hook} ${transport} ${ip} daddr . th dport vmap @services${family}`,
    ),
    ...families.map(
      ({ range, ip }) => `add rule ${table} ${hook} ${ip} daddr ${range} dnat ${ip} to ${ip} daddr`,
    ),
  ];
  return [
    ...translate("prerouting"),
    ...translate("output"),
    `add chain ${table} refuse { type filter hook input priority ${refusePriority}; policy accept; }`,
    ...families.flatMap(({ range, ip }) => [
      `add rule ${table} refuse ${ip} daddr ${range} ct state new meta l4proto tcp reject with tcp reset`,
      `add rule ${table} refuse ${ip} daddr ${range} ct state new meta l4proto != { icmp, ipv6-icmp } reject`,
    ]),
    `add chain ${table} source { type nat hook postrouting priority ${sourcePriority}; policy accept; }`,
    ...place.ranges
      .flatMap((range) => sourceRules(range, place))
      .map((rule) => `add rule ${table} source ${rule}`),
  ];
}

function sourceRules(range: Cidr, { pools, fabric, guarded = [] }: BalancingPlace): readonly string[] {
  const family = cidrFamily(range);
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

function randomChains(sizes: ReadonlySet<number>): readonly string[] {
  return [...sizes].flatMap((size) =>
    drawingChain(randomChain(size), [`meta priority set numgen random mod ${size}`]),
  );
}

const stickySlot = (["ip", "ip6"] as const).map(
  (ip) => `meta priority set jhash ${ip} saddr mod ${serviceSlots.stickySlots} seed ${seed}`,
);

function drawingChain(chain: string, draw: readonly string[]): readonly string[] {
  const lookups = ([4, 6] as const).map((family) => {
    const ip = protocols[family];
    const key = `${ip} daddr . th dport . meta priority`;
    return `${transport} dnat ${ip} to ${key} map @instances${family}`;
  });
  const rules = [...draw, ...lookups, "meta priority set none", ...lookups];
  return [`add chain ${table} ${chain}`, ...rules.map((rule) => `add rule ${table} ${chain} ${rule}`)];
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
