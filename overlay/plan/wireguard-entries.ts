/**
 * The entries of the WireGuard mesh that belong to no single network.
 *
 * - Probes: this node's probe address, a route to those of the others, and for each of them a path through VXLAN.
 * - Packets from an encrypted network. A route depends on the destination, which may be a node or a container of a
 *   network without encryption. So a rule sends these packets to a table that has every remote block on WireGuard. A
 *   static address of this node can lie in such a block, and has a rule before that one.
 */
import { type Cidr, cidrFamily, cidrFirst, hostCidr, type Ip } from "../../base/addr/index.ts";
import { mainTable, scopeUniverse } from "../../kernel/index.ts";
import { type BackendContext, carryByWireguard, encryptedPools, vxlanHop } from "../backends/index.ts";
import type { NodeDesired } from "../desired.ts";
import { poolRulePriority, routeProtocol as protocol, vxlanDevice } from "../entry/ownership.ts";
import type { TableEntry } from "../entry/table-entry.ts";
import { encryptedTable, probeRange } from "../wireguard/index.ts";

const rulePriority = { own: poolRulePriority.claimedHere - 2, encrypted: poolRulePriority.claimedHere - 1 };

type Context = Pick<BackendContext, "self" | "wireguardLink">;

export function wireguardEntries(desired: NodeDesired, context: Context): TableEntry[] {
  const { wireguardLink: link, self } = context;
  const ip = self.wireguard?.probeAddress;
  if (link === undefined || ip === undefined) return [];
  return [...probeEntries(link, ip), ...fromEncrypted(desired, context)];
}

/** A node without a WireGuard link still proves its VXLAN paths, so the VXLAN device then has its probe address. */
export function vxlanProbeEntries({ self, remotes }: NodeDesired, { wireguardLink }: Context): TableEntry[] {
  const hops = remotes.flatMap((remote) => {
    const { tunnel } = remote;
    const hop = tunnel && !tunnel.isVxlanClosed ? vxlanHop(remote, tunnel.probeAddress, self) : undefined;
    return hop?.kind === "entries" ? hop.entries : [];
  });
  const ip = self.wireguard?.probeAddress;
  return hops.length > 0 && ip && !wireguardLink ? [...probeEntries(vxlanDevice, ip), ...hops] : hops;
}

function probeEntries(link: string, ip: Ip): TableEntry[] {
  return [
    { kind: "address", link, ip, prefix: 32, scope: scopeUniverse },
    { kind: "route", route: { to: probeRange, type: "unicast", link, protocol, table: mainTable } },
  ];
}

function fromEncrypted({ self, networks, remotes }: NodeDesired, context: Context): TableEntry[] {
  const pools = encryptedPools(networks);
  if (pools.length === 0) return [];
  const routes = remotes
    .flatMap((remote) => remote.prefixes.map(({ cidr }) => carryByWireguard(remote, cidr, context)))
    .flatMap((carried) => (carried.kind === "entries" ? carried.entries : []))
    .filter((entry) => entry.kind === "route");
  const statics = (self.blocks ?? []).filter((block) => block === hostCidr(cidrFirst(block)));
  return [
    ...routes.map(({ kind, route }) => ({ kind, route: { ...route, table: encryptedTable } })),
    ...statics.map((to) => rule("to", to, rulePriority.own, mainTable)),
    ...pools.map((from) => rule("from", from, rulePriority.encrypted, encryptedTable)),
  ];
}

function rule(side: "from" | "to", cidr: Cidr, priority: number, table: number): TableEntry {
  return { kind: "rule", rule: { family: cidrFamily(cidr), priority, [side]: cidr, table, protocol } };
}
