/**
 * A model of a firewall in the kernel, and its verdict on one packet: the base chains of one table with the chains to
 * which they jump. iptables, nftables, firewalld and ufw all use this form, so one evaluation serves them all. It uses
 * the loaded rules, not configuration files.
 *
 * An unknown match (marks, rates, sets) counts as not met. Rules with such matches are exceptions for special packets,
 * and only ordinary packets are evaluated here. Where operators commonly admit packets by such matches, the packet
 * has the benefit of the doubt instead.
 */
import { type Cidr, cidrContains, type Family, familyOf, type Ip } from "../../../base/addr/index.ts";
import type { PortRange } from "../parser/saved-rules.ts";

/** By default, the first packet of a connection. */
export interface Packet {
  readonly hook: "prerouting" | "input" | "forward" | "output" | "postrouting";
  readonly from: Ip;
  readonly to: Ip;
  /** Empty for a packet of the host itself. */
  readonly inLink: string;
  /** Output link; only after routing. */
  readonly outLink?: string;
  /** True if the destination is an address of this host; by default, only at `input`. */
  readonly isToHost?: boolean;
  readonly protocol: "tcp" | "udp" | "icmp" | "ipv6-icmp";
  /** 0 for a protocol without ports. */
  readonly port: number;
  /** Absent for an arbitrary one. */
  readonly sourcePort?: number;
  /** Its conntrack states in the words of iptables; by default `new`. */
  readonly states?: readonly ("new" | "established" | "dnat")[];
  /** Unknown matches count as met, except in a rule that drops, untracks or translates the packet. */
  readonly hasBenefitOfDoubt?: boolean;
  /** True if destination NAT will change it, so that later chains see another packet. */
  readonly isBeforeNat?: boolean;
}

export type Condition =
  /** `name` may end in `*`. */
  | { readonly kind: "link"; readonly direction: "in" | "out"; readonly names: readonly string[] }
  | { readonly kind: "address"; readonly direction: "from" | "to"; readonly blocks: readonly Cidr[] }
  | { readonly kind: "family"; readonly family: Family }
  | { readonly kind: "protocol"; readonly names: readonly string[] }
  /** Destination or source ports, including both ends, of one protocol or of all. */
  | {
      readonly kind: "port" | "sourcePort";
      readonly ranges: readonly PortRange[];
      readonly protocol?: string;
    }
  | { readonly kind: "state"; readonly names: readonly string[] }
  /** The destination is an address of this host. */
  | { readonly kind: "local" }
  /** `isReversePath`: it asks whether the source is routed to the link on which the packet arrived. `isAddressSet`: it looks the source up in a named set. */
  | { readonly kind: "unknown"; readonly isReversePath?: true; readonly isAddressSet?: true };

export interface Match {
  readonly condition: Condition;
  readonly isNegated: boolean;
}

export type Verdict =
  /** `unknown` is the verdict of a map. */
  | { readonly kind: "accept" | "drop" | "return" | "none" | "unknown" }
  | { readonly kind: "jump" | "goto"; readonly chain: string }
  | Translation;

/** The verdict of a NAT rule. */
export interface Translation {
  readonly kind: "translate";
  /** As the rule spells it, for example `masquerade` or `DNAT`. */
  readonly action: string;
}

export interface FilterRule {
  /** The rule's handle in nft, or its number within its chain in iptables. */
  readonly position: number;
  /** A rule of iptables, as its commands spell it. */
  readonly words?: readonly string[];
  readonly matches: readonly Match[];
  readonly verdict: Verdict;
  /** Present if the rule exempts packets from conntrack: its chain, and the words by which its program deletes it. */
  readonly untracks?: readonly string[];
}

export interface FilterChain {
  readonly rules: readonly FilterRule[];
  /** Only for base chains. */
  readonly hook?: string;
  readonly policy?: "accept" | "drop";
  /** Only for base chains of nft. Before routing, those of iptables all precede NAT. */
  readonly priority?: number;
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

/** The chains that a packet has entered, and the rule that it met in each. The rules are empty for a policy. */
export interface FilterPath {
  readonly trail: readonly string[];
  readonly rules: readonly FilterRule[];
}

/** Returns the way to the rule or policy that drops the packet; undefined when it passes. */
export function pathOfDrop(filter: PacketFilter, packet: Packet): FilterPath | undefined {
  for (const [name, { policy }] of baseChains(filter, packet)) {
    const end = walk({ filter, packet, met: [] }, name);
    if (end?.kind === "drop") return end;
    if (end === undefined && policy === "drop") return { trail: [name], rules: [] };
  }
  return undefined;
}

/** Returns only the chains of that way. */
export function dropOf(filter: PacketFilter, packet: Packet): readonly string[] | undefined {
  return pathOfDrop(filter, packet)?.trail;
}

/** Returns the NAT rule that translates the packet, with the chains that lead to it. */
export function translationOf(
  filter: PacketFilter,
  packet: Packet,
): (Translation & FilterPath & Pick<FilterRule, "position">) | undefined {
  for (const [name] of baseChains(filter, packet)) {
    const end = walk({ filter, packet, met: [] }, name);
    if (end?.kind === "translate") return end;
  }
  return undefined;
}

/** Returns `untracks` of the rules that exempt the packet from conntrack. */
export function untrackersOf(filter: PacketFilter, packet: Packet): (readonly string[])[] {
  const met: FilterRule[] = [];
  for (const [name] of baseChains(filter, packet)) walk({ filter, packet, met }, name);
  return met.flatMap(({ untracks }) => (untracks ? [untracks] : []));
}

/** Returns true if a rule checks the reverse path of packets of that family. */
export function checksReversePath(filter: PacketFilter, family: Family): boolean {
  const isOfOther = ({ condition, isNegated }: Match) =>
    condition.kind === "family" && (condition.family === family) === isNegated;
  const isCheck = ({ condition }: Match) => condition.kind === "unknown" && condition.isReversePath;
  return (
    (filter.family ?? family) === family &&
    filter.chains
      .values()
      .some(({ rules }) => rules.some(({ matches }) => matches.some(isCheck) && !matches.some(isOfOther)))
  );
}

/** The priority `dstnat`. */
const natPriority = -100;

function baseChains({ family, chains }: PacketFilter, packet: Packet) {
  if (family !== undefined && family !== familyOf(packet.to)) return [];
  return [...chains].filter(
    ([, { hook, priority }]) =>
      hook === packet.hook && !(packet.isBeforeNat && priority !== undefined && priority >= natPriority),
  );
}

interface Walk {
  readonly filter: PacketFilter;
  readonly packet: Packet;
  /** Collects the rules that match. */
  readonly met: FilterRule[];
}

type End = ({ readonly kind: "accept" | "drop" } | Translation) & FilterPath & Pick<FilterRule, "position">;

/** Linux refuses loops, and chains nested deeper than this. */
const depthMax = 16;

/** Evaluates a chain; returns undefined when it ends without a verdict. */
function walk(state: Walk, name: string, above: FilterPath = { trail: [], rules: [] }): End | undefined {
  const { filter, packet, met } = state;
  const trail = [...above.trail, name];
  if (trail.length > depthMax) return undefined;
  for (const rule of filter.chains.get(name)?.rules ?? []) {
    const { matches, verdict } = rule;
    const isDoubtful = matches.some(({ condition }) => condition.kind === "unknown");
    const harms = verdict.kind === "drop" || verdict.kind === "translate" || rule.untracks;
    if (isDoubtful && (!packet.hasBenefitOfDoubt || harms)) continue;
    if (!appliesTo(rule, packet)) continue;
    met.push(rule);
    const path = { trail, rules: [...above.rules, rule], position: rule.position };
    switch (verdict.kind) {
      case "none":
        break;
      case "unknown":
        if (packet.hasBenefitOfDoubt) return { kind: "accept", ...path };
        break;
      case "return":
        return undefined;
      case "accept":
      case "drop":
        return { kind: verdict.kind, ...path };
      case "translate":
        return { ...verdict, ...path };
      case "jump":
      case "goto": {
        // A chain that the packet may never enter can only admit it.
        const end = walk(isDoubtful ? { ...state, met: [] } : state, verdict.chain, path);
        if (isDoubtful ? end?.kind === "accept" : end || verdict.kind === "goto") return end;
        break;
      }
      default:
        verdict satisfies never;
    }
  }
  return undefined;
}

/** Returns true if the packet meets all known matches of the rule. */
export function appliesTo({ matches }: FilterRule, packet: Packet): boolean {
  return matches.every(
    ({ condition, isNegated }) => condition.kind === "unknown" || holds(condition, packet) !== isNegated,
  );
}

/** In the range from which Linux chooses the ports of clients. */
const arbitraryPort = 45_678;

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
    case "sourcePort": {
      const port = packet[condition.kind] ?? arbitraryPort;
      return (
        (condition.protocol ?? packet.protocol) === packet.protocol &&
        condition.ranges.some(([first, last]) => first <= port && port <= last)
      );
    }
    case "state":
      return (packet.states ?? ["new"]).some((name) => condition.names.includes(name));
    case "local":
      return packet.isToHost ?? packet.hook === "input";
    default:
      return condition satisfies never;
  }
}

function isCalled(link: string, pattern: string): boolean {
  return pattern.endsWith("*") ? link.startsWith(pattern.slice(0, -1)) : link === pattern;
}
