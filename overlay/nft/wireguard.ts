/**
 * Rules for WireGuard. They are absent on a node that does not use it.
 *
 * - `encrypted_forward` and `encrypted_output` make encrypted networks fail closed, whatever happens to routes and
 *   devices: their packets leave the node only through WireGuard, and source-table.ts lets them enter only there. Traffic
 *   with the outside is not affected.
 * - The MSS of TCP is lowered to the MTU of the route, so containers with a larger MTU need no ICMP.
 * - Routers may not fragment the outer packets of padded probes: see wireguard/unfragmented-mtu.ts.
 * - A relay sends no redirects, although it forwards packets to the link on which they arrived.
 */
import type { Family } from "../../base/addr/index.ts";
import { encryptedPools } from "../backends/index.ts";
import { hostPrefix } from "../entry/ownership.ts";
import { mtuMin } from "../underlay.ts";
import { outerHeaderBytes, wireguardPrefix } from "../wireguard/index.ts";
import { refuse } from "./refusals.ts";
import { type SourceInput, sourceScopes } from "./source-scope.ts";
import { nearby } from "./source-shortcuts.ts";
import {
  accept,
  addressSet,
  branch,
  chain,
  drop,
  field,
  link,
  match,
  type NftObject,
  protocols,
  rule,
} from "./syntax.ts";

/** Hook priority by name in nft(8): filter. */
const filterPriority = 0;
const wireguard = `${wireguardPrefix}*`;
const dontFragment = 0x4000;
const containers = `${hostPrefix}*`;
const leaves = link("oifname", "==", wireguard);

/** Matches stand in the order of their cost: fields of the packet, names of links, sets. */
export function wireguardForwardRules(inChain: string, { self, networks }: SourceInput): NftObject[] {
  const clamp = {
    mangle: { key: { "tcp option": { name: "maxseg", field: "size" } }, value: { rt: { key: "mtu" } } },
  };
  const leavesPlain = [
    link("iifname", "==", containers),
    link("oifname", "!=", wireguard),
    link("oifname", "!=", containers),
  ];
  const refusals = (name: string) =>
    protocols.flatMap(([family]) => [
      rule(name, from(family, "encrypted"), to(family, "pools"), ...refuse("unencrypted")),
      rule(name, from(family, "pools"), to(family, "encrypted"), ...refuse("unencrypted")),
    ]);
  return [
    ...(encryptedPools(networks).length > 0
      ? branch(inChain, leavesPlain, "encrypted_forward", refusals)
      : []),
    ...(self.wireguard ? [rule(inChain, match("in", field("tcp", "flags"), "syn"), leaves, clamp)] : []),
  ];
}

export function wireguardOutputRules(inChain: string, { self }: SourceInput): NftObject[] {
  if (!self.wireguard) return [];
  const isPaddedProbe = [
    match("==", field("ip", "ecn"), "ect1"),
    match("==", field("ip", "length"), { range: [mtuMin + outerHeaderBytes[4] + 1, 0xffff] }),
    match("==", field("udp", "sport"), "@own_ports"),
    link("oifname", "!=", wireguard),
  ];
  return [
    rule(inChain, match("==", field("icmp", "type"), "redirect"), leaves, drop),
    rule(inChain, ...isPaddedProbe, { mangle: { key: field("ip", "frag-off"), value: dontFragment } }),
  ];
}

/** The host itself has peers in a shared pool, so its own packets to that pool pass. */
export function encryptedOutputChain(input: SourceInput): NftObject[] {
  const { networks, sharedPools = [] } = input;
  const pools = encryptedPools(networks);
  if (pools.length === 0) return [];
  const exclusive = pools.filter((pool) => !sharedPools.includes(pool));
  const name = "encrypted_output";
  return [
    chain(name, "filter", "postrouting", filterPriority),
    // Most packets here are the tunnel's outer ones.
    ...nearby(sourceScopes(input, "forward"), "daddr").map((isInNoPool) => rule(name, isInNoPool, accept)),
    ...[wireguard, containers, "lo"].map((each) => rule(name, link("oifname", "==", each), accept)),
    ...protocols.flatMap(([family]) => [
      addressSet(`exclusive${family}`, family, exclusive),
      rule(name, to(family, "exclusive"), ...refuse("unencrypted")),
      rule(name, from(family, "exclusive"), to(family, "pools"), ...refuse("unencrypted")),
    ]),
  ];
}

function from(family: Family, set: string): NftObject {
  return match("==", field(family === 4 ? "ip" : "ip6", "saddr"), `@${set}${family}`);
}

function to(family: Family, set: string): NftObject {
  return match("==", field(family === 4 ? "ip" : "ip6", "daddr"), `@${set}${family}`);
}
