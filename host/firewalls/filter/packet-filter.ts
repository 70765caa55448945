/**
 * A model of a firewall in the kernel, and its verdict on one packet: the base chains of one table with the chains to
 * which they jump. iptables, nftables, firewalld and ufw all use this form, so one evaluation serves them all. It uses
 * the loaded rules, not configuration files.
 *
 * An unknown match (marks, rates, sets) counts as not met. Rules with such matches are exceptions for special packets,
 * and only ordinary new connections are evaluated here.
 */
import { type Cidr, cidrContains, type Family, familyOf, type Ip } from "../../../base/addr/index.ts";

/** The first packet of a connection. */
export interface Packet {
  readonly hook: "input" | "forward";
  readonly from: Ip;
  readonly to: Ip;
  readonly inLink: string;
  /** Output link; only for forwarded packets. */
  readonly outLink?: string;
  readonly protocol: "tcp" | "udp" | "icmp" | "ipv6-icmp";
  /** 0 for a protocol without ports. */
  readonly port: number;
}

export type Condition =
  /** `name` may end in `*`. */
  | { readonly kind: "link"; readonly direction: "in" | "out"; readonly names: readonly string[] }
  | { readonly kind: "address"; readonly direction: "from" | "to"; readonly blocks: readonly Cidr[] }
  | { readonly kind: "family"; readonly family: Family }
  | { readonly kind: "protocol"; readonly names: readonly string[] }
  /** Destination ports, including both ends, of one protocol or of all. */
  | { readonly kind: "port"; readonly ranges: readonly PortRange[]; readonly protocol?: string }
  | { readonly kind: "state"; readonly names: readonly string[] }
  /** The destination is an address of this host. */
  | { readonly kind: "local" }
  | { readonly kind: "unknown" };

export type PortRange = readonly [first: number, last: number];

export interface Match {
  readonly condition: Condition;
  readonly isNegated: boolean;
}

export type Verdict =
  | { readonly kind: "accept" | "drop" | "return" | "none" }
  | { readonly kind: "jump" | "goto"; readonly chain: string };

export interface FilterRule {
  readonly matches: readonly Match[];
  readonly verdict: Verdict;
}

export interface FilterChain {
  readonly rules: readonly FilterRule[];
  /** Only for base chains. */
  readonly hook?: string;
  readonly policy?: "accept" | "drop";
}

export interface PacketFilter {
  /** The program that created it; `iptables` is the variant on top of nftables. */
  readonly by: "nft" | "iptables" | "iptables-legacy";
  /** Name as in nft, for example `inet firewalld` or `ip filter`. */
  readonly table: string;
  /** If absent, both families. */
  readonly family?: Family;
  readonly chains: ReadonlyMap<string, FilterChain>;
}

/** Returns the chains up to the rule or policy that drops the packet; undefined when it passes. */
export function dropOf(filter: PacketFilter, packet: Packet): readonly string[] | undefined {
  if (filter.family !== undefined && filter.family !== familyOf(packet.to)) return undefined;
  for (const [name, { hook, policy }] of filter.chains) {
    if (hook !== packet.hook) continue;
    const end = walk(filter, name, packet, []);
    if (end?.kind === "drop") return end.trail;
    if (end === undefined && policy === "drop") return [name];
  }
  return undefined;
}

interface End {
  readonly kind: "accept" | "drop";
  readonly trail: readonly string[];
}

/** Linux refuses loops, and chains nested deeper than this. */
const depthMax = 16;

/** Evaluates a chain; returns undefined when it ends without a verdict. */
function walk(filter: PacketFilter, name: string, packet: Packet, above: readonly string[]): End | undefined {
  const trail = [...above, name];
  if (trail.length > depthMax) return undefined;
  for (const { matches, verdict } of filter.chains.get(name)?.rules ?? []) {
    if (!matches.every((match) => isMet(match, packet))) continue;
    switch (verdict.kind) {
      case "none":
        break;
      case "return":
        return undefined;
      case "accept":
      case "drop":
        return { kind: verdict.kind, trail };
      case "jump":
      case "goto": {
        const end = walk(filter, verdict.chain, packet, trail);
        if (end || verdict.kind === "goto") return end;
        break;
      }
      default:
        verdict satisfies never;
    }
  }
  return undefined;
}

function isMet({ condition, isNegated }: Match, packet: Packet): boolean {
  return condition.kind !== "unknown" && holds(condition, packet) !== isNegated;
}

function holds(condition: Exclude<Condition, { kind: "unknown" }>, packet: Packet): boolean {
  switch (condition.kind) {
    case "link": {
      const link = condition.direction === "in" ? packet.inLink : packet.outLink;
      return link !== undefined && condition.names.some((name) => isCalled(link, name));
    }
    case "address": {
      const ip = packet[condition.direction];
      return condition.blocks.some((block) => cidrContains(block, ip));
    }
    case "family":
      return familyOf(packet.to) === condition.family;
    case "protocol":
      return condition.names.includes(packet.protocol);
    case "port":
      return (
        (condition.protocol ?? packet.protocol) === packet.protocol &&
        condition.ranges.some(([first, last]) => first <= packet.port && packet.port <= last)
      );
    case "state":
      return condition.names.includes("new");
    case "local":
      return packet.hook === "input";
    default:
      return condition satisfies never;
  }
}

function isCalled(link: string, pattern: string): boolean {
  return pattern.endsWith("*") ? link.startsWith(pattern.slice(0, -1)) : link === pattern;
}
