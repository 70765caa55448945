/**
 * The sources and destinations that may use each path into a node. source-rules.ts turns this table into nftables rules,
 * and docs/concepts/security.md prints it. The first row that matches a packet decides. A packet that passes must still be allowed
 * by its network's policy (isolation.ts) and by the policies by label.
 *
 * Rows of different stages are in different chains, and a pass in one does not skip a drop in another. So a row that
 * drops after routing stands before the rows of its path that pass.
 */
import type { Stage } from "./source-scope.ts";
import { from, type Term, to } from "./source-terms.ts";

/** BGP and published ports are uses of the underlay. A bridge is the container link of a layer-2 network. */
export type IngressPath =
  "container link" | "bridge" | "VXLAN" | "WireGuard" | "underlay" | "BGP" | "published port";

export interface SourceRow<Name extends string = string> {
  /** The comment of its rules. */
  readonly name: Name;
  readonly paths: readonly IngressPath[];
  readonly from: Term;
  readonly to: Term;
  readonly verdict: "pass" | "pass untracked" | "drop" | "refuse";
  /** Empty for a row that needs no rule. */
  readonly stages: readonly Stage[];
}

const containers: readonly IngressPath[] = ["container link", "bridge"];
const otherHosts: readonly IngressPath[] = ["underlay", "VXLAN", "WireGuard"];

export const sourceTable = [
  row("loopback", containers, from.any, to.loopback, "drop", "raw"),
  row("own-port", containers, from.any, to.ownPort, "drop", "input"),
  row("node-port", containers, from.any, to.nodePort, "drop", "opening"),
  row("probe", containers, from.probePort, to.probePort, "drop", "forward"),
  row("probe-address", [...containers, ...otherHosts], from.any, to.probeAddress, "drop", "forward"),

  row("leaves-segment", ["bridge"], from.outsideSegment, to.beyondSegment, "drop", "input", "forward"),
  row("switched", ["bridge"], from.outsideSegment, to.segment, "pass untracked", "raw"),
  row("segment", ["bridge"], from.segment, to.any, "pass", "raw"),

  row("unspecified", ["container link"], from.unspecified, to.icmpv6, "pass", "raw"),
  row("forged", ["container link"], from.notOwn, to.any, "drop", "raw"),
  row("container", ["container link"], from.own, to.any, "pass"),

  row("pool-port", otherHosts, from.any, to.ownPortInPool, "drop", "input"),
  row("internal", otherHosts, from.outside, to.internal, "drop", "opening"),
  // segment.ts applies these two rows to the VXLAN devices of layer-2 networks.
  row("from-encrypted", ["underlay", "VXLAN"], from.encrypted, to.container, "drop", "forward"),
  row("to-encrypted", ["underlay", "VXLAN"], from.pool, to.encrypted, "drop", "forward"),
  row("encrypted-node", ["VXLAN"], from.encrypted, to.nodeExceptProbes, "drop", "input"),
  row("own-address", otherHosts, from.thisNode, to.container, "drop", "forward"),
  row("returned", ["VXLAN", "WireGuard"], from.routedLocalContainer, to.any, "drop", "translated"),
  row("foreign-nat", otherHosts, from.masqueraded, to.outside, "drop", "opening"),
  row("tunnel", ["VXLAN", "WireGuard"], from.any, to.any, "pass"),

  // The route of plan/announced-entries.ts refuses these packets.
  row("unused", ["BGP"], from.any, to.unusedAnnounced, "refuse"),
  row("service-port", ["underlay"], from.any, to.balancedNodePort, "drop", "opening"),
  row("transit", ["underlay"], from.poolOnSharedLink, to.tunnel, "drop", "forward"),
  row("outside", ["underlay", "BGP", "published port"], from.outside, to.any, "pass", "translated"),
  row("local", ["underlay", "BGP", "published port"], from.localContainer, to.any, "drop", "translated"),
  row("reply", ["underlay"], from.pool, to.masqueradedClient, "pass", "translated"),
  row("direct", ["underlay"], from.pool, to.directPath, "pass", "translated"),
  row("routed", ["BGP"], from.pool, to.bgpNetwork, "pass", "translated"),
  row("prober", ["underlay"], from.probePort, to.ownProbePort, "pass", "translated"),
  row("host-range", ["underlay", "published port"], from.hostRange, to.notInternal, "pass", "translated"),
  row("unmasqueraded", ["published port"], from.unmasqueraded, to.publishedPort, "pass", "translated"),
  row("no-path", ["underlay", "published port"], from.pool, to.routedContainer, "drop", "translated"),
  row("tunnelled", ["underlay"], from.tunnelled, to.node, "drop", "translated"),
  row("host", ["underlay"], from.pool, to.any, "pass"),
] as const;

export type SourceRowName = (typeof sourceTable)[number]["name"];

function row<Name extends string>(
  name: Name,
  paths: readonly IngressPath[],
  source: Term,
  destination: Term,
  verdict: SourceRow["verdict"],
  ...stages: readonly Stage[]
): SourceRow<Name> {
  return { name, paths, from: source, to: destination, verdict, stages };
}
