/**
 * Why a firewall drops a packet, and where a rule that accepts it belongs. The new rule goes as late as possible, so that
 * the operator's other rules, such as a list of blocked addresses, still come first.
 */
import { hostPrefix } from "../../../overlay/index.ts";
import { type FilterRule, type Match, type Packet, type PacketFilter, pathOfDrop } from "./packet-filter.ts";

export interface Refusal {
  /** Chains up to the one that drops the packet. */
  readonly trail: readonly string[];
  /** The chain for the new rule. */
  readonly chain: string;
  /** The position of the rule that it must precede; absent at the end of the chain. */
  readonly before?: number;
  /** True if a rule singles the packet out, and false if the firewall refuses whatever it does not know. */
  readonly isDeliberate: boolean;
}

/** Returns undefined if the packet passes. */
export function refusalOf(filter: PacketFilter, packet: Packet): Refusal | undefined {
  const path = pathOfDrop(filter, packet);
  if (!path) return undefined;
  const { trail, rules } = path;
  // A rule in a chain with several callers would also accept the packets of the others.
  const shared = trail.findIndex((name) => callersOf(filter, name) > 1);
  const depth = (shared === -1 ? trail.length : shared) - 1;
  const before = rules[depth]?.position;
  return {
    trail,
    chain: trail[depth] ?? "",
    ...(before !== undefined && { before }),
    isDeliberate: trail.includes("DOCKER-USER") || rules.some(({ matches }) => matches.some(singlesOut)),
  };
}

function callersOf({ chains }: PacketFilter, name: string): number {
  const calls = ({ verdict }: FilterRule) => "chain" in verdict && verdict.chain === name;
  return [...chains.values()].flatMap(({ rules }) => rules.filter(calls)).length;
}

function singlesOut({ condition }: Match): boolean {
  if (condition.kind === "link")
    return condition.names.some((name) => name.startsWith(hostPrefix) || name.startsWith("heddle"));
  return condition.kind === "address" || condition.kind === "port" || condition.kind === "sourcePort";
}
