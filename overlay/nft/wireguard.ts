/**
 * Rules for WireGuard. They are absent on a node that does not use it.
 *
 * - `encrypted_forward` and `encrypted_output` make encrypted networks fail closed, whatever happens to routes and
 *   devices: their packets leave the node only through WireGuard, and source-table.ts lets them enter only there. Traffic
 *   with the outside is not affected.
 * - `wireguard_forward` lowers the MSS of TCP to the MTU of the route, so containers with a larger MTU need no ICMP.
 * - `wireguard_output` drops the redirects of a relay, which forwards packets to the link on which they arrived.
 */
import { encryptedPools } from "../backends/index.ts";
import { hostPrefix } from "../entry/index.ts";
import { wireguardPrefix } from "../wireguard/index.ts";
import { refuse } from "./refusals.ts";
import type { SourceInput } from "./source-scope.ts";
import {
  accept,
  addressSet,
  chain,
  drop,
  field,
  link,
  match,
  type NftObject,
  protocols,
  rule,
} from "./syntax.ts";

/** Hook priorities by name in nft(8). */
const manglePriority = -150;
const filterPriority = 0;
const wireguard = `${wireguardPrefix}*`;
const containers = `${hostPrefix}*`;

export function wireguardObjects(desired: SourceInput): NftObject[] {
  return [...encryptedObjects(desired), ...(desired.self.wireguard ? linkObjects() : [])];
}

function linkObjects(): NftObject[] {
  const leaves = link("oifname", "==", wireguard);
  const clamp = {
    mangle: { key: { "tcp option": { name: "maxseg", field: "size" } }, value: { rt: { key: "mtu" } } },
  };
  return [
    chain("wireguard_forward", "filter", "forward", manglePriority),
    rule("wireguard_forward", leaves, match("in", field("tcp", "flags"), "syn"), clamp),
    chain("wireguard_output", "filter", "output", filterPriority),
    rule("wireguard_output", leaves, match("==", field("icmp", "type"), "redirect"), drop),
  ];
}

/** The host itself has peers in a shared pool, so its own packets to that pool pass. */
function encryptedObjects({ networks, sharedPools = [] }: SourceInput): NftObject[] {
  const pools = encryptedPools(networks);
  if (pools.length === 0) return [];
  const exclusive = pools.filter((pool) => !sharedPools.includes(pool));
  const forward = "encrypted_forward";
  const output = "encrypted_output";
  const leavesPlain = [link("iifname", "==", containers), link("oifname", "!=", containers)];
  return [
    chain(forward, "filter", "forward", manglePriority),
    chain(output, "filter", "postrouting", filterPriority),
    // Names of links come first, so that packets of the tunnel cost no look-up in a set.
    rule(forward, link("oifname", "==", wireguard), accept),
    ...[wireguard, containers, "lo"].map((name) => rule(output, link("oifname", "==", name), accept)),
    ...protocols.flatMap(([family, protocol]) => {
      const from = (set: string) => match("==", field(protocol, "saddr"), `@${set}${family}`);
      const to = (set: string) => match("==", field(protocol, "daddr"), `@${set}${family}`);
      return [
        addressSet(`exclusive${family}`, family, exclusive),
        ...[
          [from("encrypted"), to("pools")],
          [from("pools"), to("encrypted")],
        ].map((ends) => rule(forward, ...leavesPlain, ...ends, ...refuse("unencrypted"))),
        rule(output, to("exclusive"), ...refuse("unencrypted")),
        rule(output, from("exclusive"), to("pools"), ...refuse("unencrypted")),
      ];
    }),
  ];
}
