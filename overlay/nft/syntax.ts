/** Pieces of a ruleset in the JSON of libnftables-json(5), in the form in which nft lists them. */
import {
  type Cidr,
  cidrFamily,
  cidrFirst,
  cidrPrefix,
  type Family,
  familyBits,
  outermostCidrs,
} from "../../base/addr/index.ts";
import { nftFamily, nftTableName } from "../entry/ownership.ts";

export type NftObject = Readonly<Record<string, unknown>>;

export const place = { family: nftFamily, table: nftTableName } as const;
export const drop = { drop: null } as const;
export const accept = { accept: null } as const;
/** Leaves a chain. After a `jump` the calling chain goes on; otherwise this accepts. */
export const pass = { return: null } as const;
export const counter = { counter: { packets: 0, bytes: 0 } } as const;
export const protocols = [
  [4, "ip"],
  [6, "ip6"],
] as const;
/** Matches the names of the VXLAN and the WireGuard device. */
export const tunnelLinks = "heddle*";

/** Follows the UDP header and four bytes of flags (RFC 7348 section 5). */
export const vniField = { payload: { base: "th", offset: 96, len: 24 } };

export function chain(name: string, type: string, hook: string, prio: number): NftObject {
  return { chain: { ...place, name, type, hook, prio, policy: "accept" } };
}

export function plainChain(name: string): NftObject {
  return { chain: { ...place, name } };
}

/** A chain with the objects of `fill`, and a rule of `inChain` that calls it for matching packets. Empty without objects. */
export function branch(
  inChain: string,
  matches: readonly NftObject[],
  target: string,
  fill: (target: string) => readonly NftObject[],
): NftObject[] {
  const objects = fill(target);
  if (objects.length === 0) return [];
  return [plainChain(target), ...objects, rule(inChain, ...matches, { jump: { target } })];
}

export function rule(inChain: string, ...expr: readonly unknown[]): NftObject {
  return { rule: { ...place, chain: inChain, expr } };
}

export function match(op: "==" | "!=" | "in", left: unknown, right: unknown): NftObject {
  return { match: { op, left, right } };
}

/** A frame to a group is bridged and never routed. nft sees it where bridge-nf-call-iptables is 1. */
export const toGroup = match("!=", { meta: { key: "pkttype" } }, "host");

/** Includes untracked packets, because hosts often exempt VXLAN from conntrack. */
export const opensConnection = match("in", { ct: { key: "state" } }, ["invalid", "new", "untracked"]);

export const isTranslated = match("in", { ct: { key: "status" } }, "dnat");

export function addMark(bits: number): NftObject {
  const mark = { meta: { key: "mark" } };
  return { mangle: { key: mark, value: { "|": [mark, bits] } } };
}

export function field(protocol: string, name: string): NftObject {
  return { payload: { protocol, field: name } };
}

/** The destination of a flow before any translation. */
export function dialled(protocol: "ip" | "ip6"): NftObject {
  return { ct: { key: `${protocol} daddr`, dir: "original" } };
}

export function link(key: "iifname" | "oifname", op: "==" | "!=", name: string): NftObject {
  return match(op, { meta: { key } }, name);
}

export function prefix(addr: string, len: number): NftObject {
  return { prefix: { addr, len } };
}

/** A named set of single values. */
export function plainSet(
  name: string,
  type: string | readonly string[],
  values: readonly unknown[],
): NftObject {
  const elem = [...new Map(values.map((value) => [JSON.stringify(value), value])).values()];
  const set = { ...place, name, type };
  return { set: elem.length === 0 ? set : { ...set, elem } };
}

/** A named set of address blocks. */
export function addressSet(name: string, family: Family, cidrs: readonly Cidr[]): NftObject {
  // An interval set refuses overlaps.
  const elem = outermostCidrs(cidrs.filter((cidr) => cidrFamily(cidr) === family)).map(cidrElement);
  const set = { ...place, name, type: family === 4 ? "ipv4_addr" : "ipv6_addr", flags: ["interval"] };
  return { set: elem.length === 0 ? set : { ...set, elem } };
}

/** A named map from address blocks to chains. It omits a block within another one, because nft would refuse the whole map. */
export function jumpMap(
  name: string,
  family: Family,
  targets: readonly (readonly [block: Cidr, chain: string])[],
): NftObject {
  const unused = new Set(outermostCidrs(targets.map(([block]) => block)));
  const elem = targets
    .filter(([block]) => unused.delete(block))
    .map(([block, target]) => [cidrElement(block), { jump: { target } }]);
  const map = { ...place, name, type: `ipv${family}_addr`, map: "verdict", flags: ["interval"] };
  return { map: elem.length === 0 ? map : { ...map, elem } };
}

/** A named map from single values to chains. The last entry of a value counts. */
export function plainJumpMap(
  name: string,
  type: string,
  targets: readonly (readonly [value: string, chain: string])[],
): NftObject {
  const elem = [...new Map(targets)].map(([value, target]) => [value, { jump: { target } }]);
  const map = { ...place, name, type, map: "verdict" };
  return { map: elem.length === 0 ? map : { ...map, elem } };
}

/** An element of a set, in the form in which nft lists it. */
export function cidrElement(cidr: Cidr): unknown {
  return cidrPrefix(cidr) === familyBits(cidrFamily(cidr))
    ? cidrFirst(cidr)
    : prefix(cidrFirst(cidr), cidrPrefix(cidr));
}
