/**
 * The nftables commands that turn one table into another. Everything is added before something leads to it, and removed
 * after nothing does.
 *
 * A transaction is not atomic for a packet that is inside a base chain during the commit: it continues with the previous
 * rules, but finds the new elements. A chain of the same transaction is empty for it, and a deleted map has no elements.
 */
import { type Cidr, cidrFamily, type Family, familyOf, type Ip } from "../../base/addr/index.ts";
import { gateway4, hostPrefix } from "../entry/ownership.ts";
import { isRecordSet, recordChain, refusalChainsText, refuseChain, refuseText } from "../nft/refusals.ts";
import { probePorts } from "../path/path-prober.ts";
import { containerProbeMarks } from "../path/probe-marks.ts";
import {
  type Direction,
  type DirectionTable,
  directions,
  type FilterTable,
  type Members,
  open,
} from "./filter-table.ts";
import {
  baseChain,
  difference,
  elementChanges,
  families,
  type Script,
  packetTable as table,
} from "./script.ts";
import { portChanges, segmentFrame } from "./segment-changes.ts";

/** The side of the endpoint that a direction decides about, its link, and the priority of its base chain. */
const sides = { egress: ["saddr", "iifname", 0], ingress: ["daddr", "oifname", 1] } as const;
const none: DirectionTable = { verdicts: new Map(), guarded: new Set() };
const emptyTable: FilterTable = {
  egress: none,
  ingress: none,
  chains: new Map(),
  refusals: new Map(),
  peers: new Map(),
  ports: new Map(),
  named: new Map(),
  resolvers: new Map(),
};
/** The base chain on `input`, and the name of its maps. */
const resolvers = "resolvers";
const memberSets = ["peers", "ports"] as const;

/** Creates the tables, which must not exist. */
export function createFilter(after: FilterTable): Script {
  const segments = after.segments ? segmentFrame(after.segments) : [];
  return [...frame(), ...segments, ...changeFilter(emptyTable, after).flat()];
}

interface ListedObject {
  readonly chain?: { readonly name: string };
  readonly set?: { readonly name: string };
  readonly map?: { readonly name: string };
}

/**
 * Replaces the rules and elements of the listed table in one transaction. Returns undefined unless it has the same
 * chains: the numbers of its selections and ports could mean something else (take-over.ts).
 */
export function refillFilter(listed: readonly unknown[], after: FilterTable): Script | undefined {
  const names = (kind: keyof ListedObject) =>
    (listed as readonly ListedObject[]).flatMap((object) => object[kind]?.name ?? []);
  const chains = [...directions, ...(after.resolvers.size > 0 ? [resolvers] : []), ...after.chains.keys()];
  // The frame adds these two.
  const kept = names("chain").filter((name) => name !== recordChain && name !== refuseChain);
  if (after.segments || chains.sort().join() !== kept.sort().join()) return undefined;
  if (![...names("set"), ...names("map")].every((name) => /^\w+$/.test(name))) return undefined;
  return [
    `flush table ${table}`,
    ...(["set", "map"] as const).flatMap((kind) =>
      names(kind)
        .filter((name) => !isRecordSet(name))
        .map((name) => `flush ${kind} ${table} ${name}`),
    ),
    ...frame(),
    ...changeFilter(emptyTable, after).flat(),
  ];
}

/**
 * Returns up to three transactions. The first adds chains and selections that nothing uses yet, and the second switches to
 * them. The third removes the members of former selections, and closes the pools whose endpoints now have a verdict. Both
 * tables must have the same pools in `segments`.
 */
export function changeFilter(before: FilterTable, after: FilterTable): readonly Script[] {
  const newChains = [...after.chains].filter(([name]) => !before.chains.has(name));
  const oldChains = [...before.chains.keys()].filter((name) => !after.chains.has(name));
  const preparation = [
    ...newChains.map(([name]) => `add chain ${table} ${name}`),
    ...newChains.flatMap(([name, rules]) => rules.map((rule) => `add rule ${table} ${name} ${rule}`)),
    ...memberSets.flatMap((set) => memberChanges(set, new Map(), only(after[set], before[set], false))),
  ];
  const change = [
    ...memberSets.flatMap((set) =>
      memberChanges(set, only(before[set], after[set], true), only(after[set], before[set], true)),
    ),
    ...selfChanges(before, after),
    ...portChanges(before.segments?.ports, after.segments?.ports),
    ...directions.flatMap((direction) => [
      ...guardChanges(direction, difference(before[direction].guarded, after[direction].guarded), []),
      ...verdictChanges(direction, before[direction].verdicts, after[direction].verdicts),
    ]),
    ...verdictChanges(resolvers, before.resolvers, after.resolvers),
    ...resolverHookChanges(before.resolvers.size > 0, after.resolvers.size > 0),
    ...oldChains.map((name) => `flush chain ${table} ${name}`),
    ...oldChains.map((name) => `delete chain ${table} ${name}`),
  ];
  const completion = [
    ...memberSets.flatMap((set) => memberChanges(set, only(before[set], after[set], false), new Map())),
    ...directions.flatMap((direction) =>
      guardChanges(direction, [], difference(after[direction].guarded, before[direction].guarded)),
    ),
  ];
  return [preparation, change, completion].filter((script) => script.length > 0);
}

/** Returns the selections of `one` that `other` has too, or those that it lacks. */
function only(one: Members, other: Members, isShared: boolean): Members {
  return new Map([...one].filter(([number]) => other.has(number) === isShared));
}

/** The parts that every table has: its sets, maps and base chains. */
function frame(): Script {
  return [
    `add table ${table}`,
    ...refusalChainsText(table),
    ...families.flatMap(({ family, type }) => [
      `add set ${table} peers${family} { type ${type} . mark; }`,
      `add set ${table} ports${family} { type ${type} . inet_service . mark; }`,
      `add set ${table} names${family} { type ${type} . ${type} . mark; flags timeout; }`,
      `add map ${table} ${resolvers}${family} { type ${type} : verdict; }`,
      `add set ${table} self${family} { type ${type} . ${type}; }`,
      ...directions.flatMap((direction) => [
        `add map ${table} ${direction}${family} { type ${type} : verdict; }`,
        `add set ${table} ${direction}_closed${family} { type ${type}; flags interval; }`,
      ]),
    ]),
    ...directions.flatMap(directionChain),
  ];
}

/** While the node's table is missing, its probes have no tag. They must not count as refused packets of a container. */
const untaggedProbeRules = [
  `iifname "${containerProbeMarks.link}" drop`,
  `tcp sport ${probePorts.sourcePort} tcp dport ${probePorts.port} tcp window ${containerProbeMarks.inboundWindow} drop`,
];

function directionChain(name: Direction): Script {
  const [side, link, priority] = sides[name];
  return baseChain(table, { name, hook: "forward", priority }, [
    "ct state established,related accept",
    // The node's table drops these probes before they reach a container (nft/container-probes.ts).
    `meta priority ${containerProbeMarks.tag} accept`,
    ...(name === "egress" ? untaggedProbeRules : []),
    ...families.map(({ family, ip }) => `${ip} saddr . ${ip} daddr @self${family} accept`),
    ...families.map(({ family, ip }) => `${ip} ${side} vmap @${name}${family}`),
    ...families.map(
      ({ family, ip }) =>
        `${link} "${hostPrefix}*" ${ip} ${side} @${name}_closed${family} ${refuseText("unlabelled")}`,
    ),
  ]);
}

/** The chain exists only while it is needed, because every packet to the node passes it. */
function resolverHookChanges(wasNeeded: boolean, isNeeded: boolean): Script {
  if (wasNeeded === isNeeded) return [];
  if (wasNeeded) return ["flush", "delete"].map((verb) => `${verb} chain ${table} ${resolvers}`);
  return baseChain(table, { name: resolvers, hook: "input", priority: 0 }, [
    "ct state established,related accept",
    `ip daddr ${gateway4} accept`,
    ...families.flatMap(({ family, ip }) =>
      ["udp", "tcp"].map((protocol) => `${protocol} dport 53 ${ip} saddr vmap @${resolvers}${family}`),
    ),
  ]);
}

function memberChanges(set: string, before: Members, after: Members): Script {
  const gone = extraMembers(before, after);
  const added = extraMembers(after, before);
  return families.flatMap(({ family }) => {
    const isOfFamily = (element: string) => element.includes(":") === (family === 6);
    return elementChanges(table, `${set}${family}`, gone.filter(isOfFamily), added.filter(isOfFamily));
  });
}

/** Returns the elements that `one` has and `other` lacks. */
function extraMembers(one: Members, other: Members): readonly string[] {
  const elements: string[] = [];
  for (const [number, members] of one) {
    const others = other.get(number);
    if (others === members) continue;
    for (const member of members) if (!others?.has(member)) elements.push(`${member} . ${number}`);
  }
  return elements;
}

/** A restricted endpoint still reaches itself, by its published port. nft cannot compare two fields of a packet. */
function selfChanges(before: FilterTable, after: FilterTable): Script {
  const current = restricted(before);
  const desired = restricted(after);
  const gone = difference(current, desired);
  const added = difference(desired, current);
  return families.flatMap(({ family }) => {
    const pairs = (ips: readonly Ip[]) => ofFamily(ips, family).map((ip) => `${ip} . ${ip}`);
    return elementChanges(table, `self${family}`, pairs(gone), pairs(added));
  });
}

function restricted(of: FilterTable): ReadonlySet<Ip> {
  const ips = new Set<Ip>();
  for (const direction of directions)
    for (const [ip, chain] of of[direction].verdicts) if (chain !== open) ips.add(ip);
  return ips;
}

function verdictChanges(
  map: string,
  before: ReadonlyMap<Ip, string>,
  after: ReadonlyMap<Ip, string>,
): Script {
  const differs = (ip: Ip) => before.get(ip) !== after.get(ip);
  const gone = [...before.keys()].filter(differs);
  const added = [...after.keys()].filter(differs);
  const mapping = (ip: Ip) => {
    const target = after.get(ip) ?? open;
    return `${ip} : ${target === open ? "accept" : `jump ${target}`}`;
  };
  return families.flatMap(({ family }) =>
    elementChanges(table, `${map}${family}`, ofFamily(gone, family), ofFamily(added, family).map(mapping)),
  );
}

function guardChanges(direction: Direction, gone: readonly Cidr[], added: readonly Cidr[]): Script {
  return families.flatMap(({ family }) => {
    const isOfFamily = (pool: Cidr) => cidrFamily(pool) === family;
    return elementChanges(
      table,
      `${direction}_closed${family}`,
      gone.filter(isOfFamily),
      added.filter(isOfFamily),
    );
  });
}

function ofFamily(ips: readonly Ip[], family: Family): readonly Ip[] {
  return ips.filter((ip) => familyOf(ip) === family);
}
