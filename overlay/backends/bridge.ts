/**
 * `bridge`: one link-layer segment over all nodes of a network, with broadcast and multicast between hosts.
 *
 * A node with containers or an own address of the network has a bridge for it. Its ports are the containers and a VXLAN
 * device, which copies broadcast, multicast and frames to unknown MACs to every node with addresses of the network, and
 * learns MACs from the frames it receives (RFC 7348 section 4). Other networks, the hosts and the outside reach the
 * containers by the routes of `vxlan`.
 *
 * Each container uses its own node as gateway. All nodes have the same gateway addresses, so nft/segment.ts drops ARP and ND
 * for them that comes from another node. A static address may move to another node, so its MAC has a permanent entry.
 *
 * Cost: per network and node 2 links and 1 route per pool; per remote node 1 FDB entry, and 1 per static address.
 */

import {
  type Cidr,
  cidrContains,
  cidrFamily,
  cidrFirst,
  cidrPrefix,
  familyBits,
  macFromBytes,
  parseVni,
  privateMac,
  type Vni,
  vniMax,
} from "../../base/addr/index.ts";
import { lazyCrypto } from "../../base/memory/index.ts";
import { mainTable, scopeHost } from "../../kernel/index.ts";
import type { FabricNetwork, RemoteNode } from "../desired.ts";
import { containerMac, gateway4, hostPrefix, routeProtocol } from "../entry/ownership.ts";
import type { TableEntry } from "../entry/table-entry.ts";
import { firstOf, outerFamily } from "../underlay.ts";
import {
  type Backend,
  type BackendContext,
  type CarryResult,
  type Device,
  segmentOn,
  unable,
} from "./backend.ts";
import { vxlan } from "./vxlan.ts";

/** The names of a segment's links start with these. */
export const segmentLinks = { bridge: `${hostPrefix}br`, tunnel: `${hostPrefix}vx` } as const;

/** Destination of frames to a group or an unknown MAC. */
const floodMac = macFromBytes(new Uint8Array(6));

function devices(context: BackendContext): Device[] {
  const { self, network } = context;
  const { bridge } = segmentOn(bridgeName(network), context);
  const on = { link: bridge.name } as const;
  const entries: readonly TableEntry[] = [
    // Without an IPv4 address, Linux would treat the loose rp_filter as strict.
    { kind: "address", ...on, ip: gateway4, prefix: 32, scope: scopeHost },
    ...network.pools.map((to): TableEntry => {
      return {
        kind: "route",
        route: { to, type: "unicast", ...on, protocol: routeProtocol, table: mainTable },
      };
    }),
  ];
  const outer = outerFamily(self.underlay);
  const local = outer && firstOf(outer, self.underlay);
  const routed = vxlan.devices?.(context) ?? [];
  if (!local) return [...routed, { link: bridge, entries }];
  const tunnel = {
    ...bridge,
    kind: "vxlan",
    name: tunnelName(network),
    mac: privateMac(hashOf(`tunnel ${network.name} ${self.name}`)),
    vni: vniOf(context),
    port: self.vxlanPort,
    local,
    learning: true,
  } as const;
  return [...routed, { link: bridge, entries }, { link: tunnel, entries: [], bridge: bridge.name }];
}

function carry(remote: RemoteNode, prefix: Cidr, context: BackendContext): CarryResult {
  const { self, network } = context;
  if (remote.tunnel?.avoidsVxlan && !remote.tunnel.carriesFrames)
    return unable(
      "bridge: only WireGuard reaches it, which carries no frames",
      remote.tunnel.isSealed &&
        "use a network with the backend auto, or accept plain text with `heddle encryption off`",
    );
  const routed = vxlan.carry(remote, prefix, context);
  const outer = outerFamily(self.underlay);
  const destination = outer && firstOf(outer, remote.underlay);
  if (routed.kind === "unable" || !destination || !isMember(context)) return routed;
  const isStatic = cidrPrefix(prefix) === familyBits(cidrFamily(prefix));
  const macs = isStatic ? [floodMac, containerMac(cidrFirst(prefix))] : [floodMac];
  const link = tunnelName(network);
  const frames = macs.map((mac): TableEntry => {
    return { kind: "fdb", entry: { link, mac, destination, permanent: true } };
  });
  return { ...routed, entries: [...routed.entries, ...frames] };
}

/** Containers of the network also find the node's own address by ARP and ND, if it is one of the network's. */
function isMember({ self, network, bridges }: BackendContext): boolean {
  const hasOwnAddress = (self.fabric ?? []).some((ip) =>
    network.pools.some((pool) => cidrContains(pool, ip)),
  );
  return hasOwnAddress || bridges.has(bridgeName(network));
}

/**
 * The same on every node, because it follows from the names of the networks. Of two networks with the same hash, the
 * later name gets the next free number.
 */
function vniOf({ self, network, networks }: BackendContext): Vni {
  const taken = new Set<number>([self.vni]);
  const names = networks.filter(({ backend }) => backend === network.backend).map(({ name }) => name);
  for (const name of names.toSorted()) {
    let vni = (hashOf(name).readUInt32BE(0) % vniMax) + 1;
    while (taken.has(vni)) vni = (vni % vniMax) + 1;
    if (name === network.name) return parseVni(vni);
    taken.add(vni);
  }
  return self.vni;
}

function bridgeName({ name }: FabricNetwork): string {
  return `${segmentLinks.bridge}${hashOf(name).toString("hex", 0, 5)}`;
}

export function tunnelName({ name }: FabricNetwork): string {
  return `${segmentLinks.tunnel}${hashOf(name).toString("hex", 0, 5)}`;
}

function hashOf(text: string): Buffer {
  return lazyCrypto().createHash("sha256").update(text).digest();
}

export const bridge: Backend = {
  summary: "one layer-2 segment, with broadcast and multicast",
  usesVxlan: true,
  bridgeName,
  carry,
  devices,
};
