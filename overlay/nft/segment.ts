/**
 * Rules for layer-2 networks. With br_netfilter, the IP hooks also see the frames that a bridge switches, as packets that
 * enter and leave by that bridge. No rule for routed packets may change or drop them.
 */
import { cidrFamily } from "../../base/addr/index.ts";
import { bridgeOf, encryptedPools, hasSegment, segmentLinks } from "../backends/index.ts";
import type { FabricNetwork } from "../desired.ts";
import { gatewayRanges, nftTableName } from "../entry/ownership.ts";
import { type FenceInput, frameFence } from "./fence.ts";
import { refusalChains, refuse } from "./refusals.ts";
import { accept, cidrElement, drop, field, link, match, type NftObject, rule, toGroup } from "./syntax.ts";

export const frameFamily = "bridge";

/** Hook priority by name in nft(8): filter, in the family `bridge`. */
const framePriority = -200;
const framePlace = { family: frameFamily, table: nftTableName };
const fromTunnel = link("iifname", "==", `${segmentLinks.tunnel}*`);
const toTunnel = link("oifname", "==", `${segmentLinks.tunnel}*`);
const toBridge = link("oifname", "==", `${segmentLinks.bridge}*`);

/** Rules for a chain on `forward` that accept the frames of each segment. */
export function switchedFrames(inChain: string, networks: readonly FabricNetwork[]): NftObject[] {
  return networks
    .flatMap((network) => bridgeOf(network) ?? [])
    .map((bridge) => rule(inChain, link("iifname", "==", bridge), link("oifname", "==", bridge), accept));
}

/**
 * Rules for the chain `source_nat`. A container that calls a published port of its own segment needs the host's address as
 * source; otherwise it would get the reply directly, past the host's NAT. Other frames keep their source.
 */
export function segmentSources(networks: readonly FabricNetwork[]): NftObject[] {
  const pools = networks.filter(hasSegment).flatMap((network) => network.pools);
  if (pools.length === 0) return [];
  const isTranslated = match("in", { ct: { key: "status" } }, "dnat");
  return [
    rule("source_nat", toGroup, accept),
    ...pools.map((pool) => {
      const protocol = cidrFamily(pool) === 4 ? "ip" : "ip6";
      const inPool = ["saddr", "daddr"].map((side) => match("==", field(protocol, side), cidrElement(pool)));
      return rule("source_nat", ...inPool, isTranslated, { masquerade: null });
    }),
    rule("source_nat", toBridge, accept),
  ];
}

/**
 * Linux takes a packet that was translated on a bridge for one that should not have come to the node, and redirects its
 * sender. The container would then look for the translated address on its own link.
 */
export function redirectRules(name: string, networks: readonly FabricNetwork[]): NftObject[] {
  if (!networks.some(hasSegment)) return [];
  return [
    rule(name, toBridge, match("==", field("icmp", "type"), "redirect"), drop),
    rule(name, toBridge, match("==", field("icmpv6", "type"), "nd-redirect"), drop),
  ];
}

/** The table `bridge heddle`; empty without a layer-2 network. */
export function frameTable(networks: readonly FabricNetwork[], fence: FenceInput = {}): NftObject[] {
  if (!networks.some(hasSegment)) return [];
  return [
    { table: { family: frameFamily, name: nftTableName } },
    ...gatewayChain(),
    ...encryptedChains(networks),
    ...fenceChain(fence),
  ];
}

function fenceChain({ leaseLeftMs }: FenceInput): NftObject[] {
  if (leaseLeftMs === undefined) return [];
  const { set, rules } = frameFence(framePlace, leaseLeftMs);
  const exprs = rules.map((statements) => ({ expr: [toTunnel, ...statements] }));
  return [set, ...frameChain("fenced", "postrouting", exprs)];
}

/**
 * All nodes have the same gateway addresses, and each container must resolve them to its own node. The bridge's neighbour
 * suppression would also hide announcements of floating addresses.
 */
function gatewayChain(): NftObject[] {
  const [gateways4, gateways6] = gatewayRanges.map(cidrElement);
  const dropped = [
    [match("==", field("arp", "saddr ip"), gateways4)],
    [match("==", field("arp", "daddr ip"), gateways4)],
    [
      match("==", field("ip6", "saddr"), gateways6),
      match("==", field("icmpv6", "type"), "nd-neighbor-advert"),
    ],
  ];
  const rules = dropped.map((matches) => ({ expr: [fromTunnel, ...matches, drop] }));
  return frameChain("own_gateway", "prerouting", rules);
}

/** A segment's tunnel is plain VXLAN, so it carries no packet of an encrypted network. The IP hooks do not see a frame's port. */
function encryptedChains(networks: readonly FabricNetwork[]): NftObject[] {
  const pools = encryptedPools(networks);
  if (pools.length === 0) return [];
  const rules = (onTunnel: NftObject) =>
    pools.flatMap((pool) =>
      Object.entries({ saddr: "from-encrypted", daddr: "to-encrypted" }).map(([side, comment]) => {
        const inPool = match("==", field(cidrFamily(pool) === 4 ? "ip" : "ip6", side), cidrElement(pool));
        return { comment, expr: [onTunnel, inPool, ...refuse(`source:${comment}`)] };
      }),
    );
  return [
    ...refusalChains(framePlace),
    ...frameChain("encrypted_in", "prerouting", rules(fromTunnel)),
    ...frameChain("encrypted_out", "postrouting", rules(toTunnel)),
  ];
}

function frameChain(name: string, hook: string, rules: readonly NftObject[]): NftObject[] {
  return [
    { chain: { ...framePlace, name, type: "filter", hook, prio: framePriority, policy: "accept" } },
    ...rules.map((each) => ({ rule: { ...framePlace, chain: name, ...each } })),
  ];
}
