/**
 * Finds the rules that limit the rate or the volume of forwarded flows, or that inspect their payload. The fast path takes most
 * packets of established TCP and UDP flows past them. Pure.
 *
 * Addresses, ports and links are left open: a rule counts if the packets of any such flow can reach it. A limit that only
 * throttles a log does not count, nor does one behind a rule that accepts all established flows.
 */
import type { FilterRule, FlowProtocol, Match, PacketFilter } from "./packet-filter.ts";

/** The hooks that a forwarded packet passes, and a cached one skips. */
export const forwardingHooks: readonly string[] = ["ingress", "prerouting", "forward", "postrouting"];

const protocolNumbers = { tcp: "6", udp: "17" } as const;

/** Returns the chains with such a rule, as in `the chain FORWARD of the table ip filter`. */
export function rateLimitsIn(filters: readonly PacketFilter[]): readonly string[] {
  return filters.flatMap((filter) =>
    [...new Set([...limitingChains(filter, "tcp"), ...limitingChains(filter, "udp")])].map(
      (chain) => `the chain ${chain} of the table ${filter.table}`,
    ),
  );
}

function limitingChains(filter: PacketFilter, protocol: FlowProtocol): ReadonlySet<string> {
  const found = new Set<string>();
  const endsAllByChain = new Map<string, boolean>();
  /** Returns true if no packet comes back from the chain. */
  const visit = (name: string): boolean => {
    if (!endsAllByChain.has(name)) endsAllByChain.set(name, false).set(name, walk(name));
    return endsAllByChain.get(name) === true;
  };
  const walk = (name: string): boolean => {
    let mayReturn = false;
    for (const rule of rulesOf(filter, name)) {
      const met = rule.matches.map((match) => meets(match, protocol));
      if (met.includes(false)) continue;
      if (rule.matches.some(({ needsAllPackets }) => needsAllPackets) && hasEffect(filter, name, rule))
        found.add(name);
      const { verdict } = rule;
      const ends = "chain" in verdict ? visit(verdict.chain) : ["accept", "drop"].includes(verdict.kind);
      const returns = verdict.kind === "return" || (verdict.kind === "goto" && !ends);
      mayReturn ||= returns;
      if ((ends || returns) && !met.includes(undefined)) return !mayReturn;
    }
    return false;
  };
  for (const [name, { hook = "" }] of filter.chains) if (forwardingHooks.includes(hook)) visit(name);
  return found;
}

function rulesOf({ chains }: PacketFilter, name: string): readonly FilterRule[] {
  return chains.get(name)?.rules.flatMap((rule) => rule.branches ?? rule) ?? [];
}

/** Returns undefined if only some established flows of the protocol meet the match. */
function meets({ condition, isNegated, metByFlows }: Match, protocol: FlowProtocol): boolean | undefined {
  if (metByFlows) return metByFlows.includes(protocol);
  switch (condition.kind) {
    case "protocol":
      return (
        condition.names.some((name) => name === protocol || name === protocolNumbers[protocol]) !== isNegated
      );
    case "port":
    case "sourcePort":
      return (condition.protocol ?? protocol) === protocol ? undefined : false;
    case "state":
      if (condition.names.includes("established")) return !isNegated;
      return condition.names.some((name) => name.endsWith("nat")) ? undefined : isNegated;
    case "link":
      return condition.names.join() === "lo" ? isNegated : undefined;
    case "address":
    case "family":
    case "local":
    case "unknown":
      return undefined;
    default:
      return condition satisfies never;
  }
}

/** Returns false if the rule of that chain decides only whether a packet is logged or counted. */
function hasEffect(filter: PacketFilter, chain: string, rule: FilterRule): boolean {
  const seen = new Set<string>();
  const acts = ({ verdict, marks }: FilterRule): boolean =>
    marks ?? ("chain" in verdict ? chainActs(verdict.chain) : !["none", "return"].includes(verdict.kind));
  const chainActs = (name: string): boolean => {
    if (seen.has(name)) return false;
    seen.add(name);
    // A target of iptables that is no chain, such as DSCP, changes the packet.
    const { policy } = filter.chains.get(name) ?? { policy: "drop" };
    return policy === "drop" || rulesOf(filter, name).some(acts);
  };
  return acts(rule) || (["return", "goto"].includes(rule.verdict.kind) && chainActs(chain));
}
