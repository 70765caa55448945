/**
 * `vxlan`: reaches blocks through the node's single VXLAN device (RFC 7348) with static entries only, without learning
 * or flooding.
 *
 * Cost: per remote node 1 neighbour and 1 FDB entry per family, and 1 route per block, regardless of the number
 * of containers. A node that only WireGuard reaches gets its routes there instead.
 *
 * The order is neighbour, FDB, then route, as in flannel; otherwise the first packets meet an unresolved next
 * hop. IPv4 blocks use the other node's underlay IPv4 address as an onlink next hop. IPv6 blocks, and IPv4
 * blocks of nodes without IPv4 underlay, use the link-local address of its VTEP's MAC. One next hop has one MAC, so
 * nodes that share an address, until the servers have displaced one of them, use the first address of each block.
 */

import {
  type Cidr,
  cidrFamily,
  cidrFirst,
  familyBits,
  familyOf,
  type Ip,
  linkLocalFromMac,
} from "../../base/addr/index.ts";
import { scopeLink, scopeUniverse } from "../../kernel/index.ts";
import type { FabricSelf, RemoteNode } from "../desired.ts";
import { deviceAlias, gateway4, vxlanDevice } from "../entry/ownership.ts";
import type { TableEntry } from "../entry/table-entry.ts";
import { fabricMtu, firstOf, outerFamily } from "../underlay.ts";
import {
  type Backend,
  type BackendContext,
  blockRoute,
  type CarryResult,
  type Device,
  unable,
} from "./backend.ts";
import { carryByWireguard } from "./wireguard-route.ts";

function carry(remote: RemoteNode, prefix: Cidr, context: BackendContext): CarryResult {
  if (needsWireguard(remote, context)) return carryByWireguard(remote, prefix, context);
  const via = nextHop(remote, prefix);
  const hop = vxlanHop(remote, via, context.self);
  if (hop.kind === "unable") return hop;
  const family = cidrFamily(prefix);
  const source = firstOf(family, context.self.fabric ?? []);
  const route = blockRoute(prefix, { via, link: vxlanDevice, onlink: family === 4, source });
  return { kind: "entries", entries: [...hop.entries, route] };
}

export function needsWireguard(
  { tunnel }: RemoteNode,
  { isSourceEncrypted = false }: Pick<BackendContext, "isSourceEncrypted">,
): boolean {
  return tunnel !== undefined && (tunnel.avoidsVxlan || isSourceEncrypted);
}

/** Returns the entries by which the next hop `via` on the VXLAN device leads to the node. */
export function vxlanHop(remote: RemoteNode, via: Ip, self: FabricSelf): CarryResult {
  const outer = outerFamily(self.underlay);
  const destination = outer && firstOf(outer, remote.underlay);
  if (!destination)
    return unable(`vxlan: it has no IPv${outer ?? "4 or IPv6"} underlay address, as this node has`);
  if (remote.vxlanPort !== self.vxlanPort) {
    return unable(`vxlan: its VXLAN port is ${remote.vxlanPort} and this node's ${self.vxlanPort}`);
  }
  const link = vxlanDevice;
  const { vtepMac: mac } = remote;
  return {
    kind: "entries",
    entries: [
      { kind: "neighbour", neighbour: { link, ip: via, mac, permanent: true } },
      { kind: "fdb", entry: { link, mac, destination, permanent: true } },
    ],
  };
}

function nextHop(remote: RemoteNode, prefix: Cidr): Ip {
  const underlay4 = cidrFamily(prefix) === 4 ? firstOf(4, remote.underlay) : undefined;
  if (!underlay4) return linkLocalFromMac(remote.vtepMac);
  return remote.sharesAddress ? cidrFirst(prefix) : underlay4;
}

/** None when the node has no underlay address. */
function devices({ self, underlayMtu }: BackendContext): Device[] {
  const outer = outerFamily(self.underlay);
  const local = outer && firstOf(outer, self.underlay);
  if (!local) return [];
  const link = {
    kind: "vxlan",
    name: vxlanDevice,
    mac: self.vtepMac,
    mtu: fabricMtu(underlayMtu, self.underlay),
    alias: deviceAlias("vxlan"),
    vni: self.vni,
    port: self.vxlanPort,
    local,
    learning: false,
  } as const;
  return [{ link, entries: deviceAddresses(self) }];
}

/**
 * The node's own addresses in the fabric, and the gateway's. Without any IPv4 address on the device, Linux
 * treats a loose rp_filter as strict (`no_addr` in fib_validate_source) and drops packets that a remote node
 * sends from its underlay address. The gateway address has scope link and is never chosen as a source, so it is
 * suitable.
 */
function deviceAddresses({ fabric = [] }: FabricSelf): readonly TableEntry[] {
  const on = { kind: "address", link: vxlanDevice } as const;
  return [
    { ...on, ip: gateway4, prefix: 32, scope: scopeLink },
    ...fabric.map(
      (ip): TableEntry => ({ ...on, ip, prefix: familyBits(familyOf(ip)), scope: scopeUniverse }),
    ),
  ];
}

export const vxlan: Backend = { summary: "VXLAN to every node", usesVxlan: true, carry, devices };
