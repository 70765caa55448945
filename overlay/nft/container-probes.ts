/**
 * Rules for the probes of monitor/container-probes.ts, which pass the host like the first packet of a container's connection.
 *
 * Invariant: such a probe reaches no container and no other host. A tracked one is logged and dropped in a NAT chain,
 * which follows the host's filters and precedes conntrack's confirmation, so it leaves no entry either. All others are
 * dropped in `forward`. The policies skip a packet only if it has the tag, which this table sets for exactly those probes.
 *
 * Cost: none for established flows, which meet neither `opening` nor a NAT chain.
 */
import type { NodeDesired } from "../desired.ts";
import { hostPrefix } from "../entry/ownership.ts";
import { probePorts } from "../path/path-prober.ts";
import { containerProbeMarks, type ProbePlaceName } from "../path/probe-marks.ts";
import { accept, chain, drop, field, link, match, type NftObject, plainChain, rule } from "./syntax.ts";

export type ProbeInput = Pick<NodeDesired, "pathProbes">;

/** The lowest that Linux allows. After a NAT chain that translates the packet, it would skip the later ones. */
const natPriority = -199;

const { logGroup: group, tag, openingPort } = containerProbeMarks;
const entersByLink = link("iifname", "==", containerProbeMarks.link);
const isUntracked = match("in", { ct: { key: "state" } }, "untracked");
const hasInboundWindow = match("==", field("tcp", "window"), containerProbeMarks.inboundWindow);
const toContainer = link("oifname", "==", `${hostPrefix}*`);
const logged = (prefix: ProbePlaceName) => ({ log: { prefix, group } });

/** The statements for the chain that answers path probes. `invitation` needs the match for this node's mark before it. */
export const probeLogs = {
  invitation: [
    match("==", { meta: { key: "length" } }, containerProbeMarks.invitationBytes),
    logged("invited"),
  ],
  arrival: [hasInboundWindow, logged("arrived")],
} as const;

/** Returns the first rules of the chain for forwarded packets that open a connection, and the chains that end a probe. */
export function containerProbeRules(opening: string, { pathProbes }: ProbeInput): NftObject[] {
  if (!pathProbes?.readsAnswers) return [];
  const isInbound = [
    match("==", field("tcp", "sport"), probePorts.sourcePort),
    match("==", field("tcp", "dport"), probePorts.port),
    hasInboundWindow,
    toContainer,
  ];
  const kinds = [[entersByLink], isInbound];
  const forward = "probe_forward";
  const end = "probe_end";
  const postrouting = "probe_postrouting";
  const input = "probe_input";
  return [
    plainChain(forward),
    rule(forward, isUntracked, logged("untracked"), drop),
    // No NAT chain would see these packets.
    rule(forward, match("in", { ct: { key: "state" } }, "invalid"), drop),
    rule(forward, match("in", { ct: { key: "status" } }, "confirmed"), drop),
    rule(forward, { mangle: { key: { meta: { key: "priority" } }, value: tag } }, accept),
    ...kinds.map((matches) => rule(opening, ...matches, { goto: { target: forward } })),

    plainChain(end),
    rule(end, toContainer, logged("delivered"), drop),
    rule(end, logged("left"), drop),
    chain(postrouting, "nat", "postrouting", natPriority),
    ...[...kinds, [link("oifname", "==", containerProbeMarks.link)]].map((matches) =>
      rule(postrouting, ...matches, { goto: { target: end } }),
    ),
    chain(input, "nat", "input", natPriority),
    // A redirect keeps the address of DNS and changes only the port. Such a query is lost.
    rule(input, entersByLink, match("!=", field("udp", "dport"), 53), drop),
    rule(input, entersByLink, match("!=", field("udp", "sport"), openingPort), logged("delivered"), drop),
  ];
}

/** Returns the rule for a chain on `input`. Hosts often exempt DNS from conntrack, and such a query meets no NAT chain. */
export function untrackedQueryRules(inChain: string, { pathProbes }: ProbeInput): NftObject[] {
  return pathProbes?.readsAnswers
    ? [rule(inChain, isUntracked, entersByLink, logged("untracked"), drop)]
    : [];
}
