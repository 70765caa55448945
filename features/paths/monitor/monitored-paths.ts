/**
 * The paths of a node: one per other node, address family and network in which both have addresses. Networks that share
 * a tunnel share a path, because the underlay cannot tell them apart. Pure.
 */
import {
  type Cidr,
  cidrContains,
  cidrContainsCidr,
  cidrFamily,
  cidrFirst,
  type Family,
  hostCidr,
  type Ip,
  ipAdd,
} from "../../../base/addr/index.ts";
import type { FabricNetwork, NodeDesired, RemoteNode } from "../../../overlay/index.ts";
import {
  backendOf,
  fabricMtu,
  isSourceEncrypted,
  mtuMin,
  needsWireguard,
  pathKey,
  probeBytesMax,
  vxlanOverheadBytes,
  wireguardOverheadBytes,
} from "../../../overlay/index.ts";

export interface MonitoredFabric extends Pick<NodeDesired, "self" | "networks" | "remotes"> {
  /** Direct paths that `auto` uses, with keys from `pathKey`. */
  readonly proven: ReadonlySet<string>;
  readonly underlayMtu: number;
  /** The MTU of a new container, by network. */
  readonly containerMtus: ReadonlyMap<string, number>;
}

export interface MonitoredPath {
  /** Stays the same when `auto` or the mesh chooses another backend. */
  readonly key: string;
  /** For IPv6 in a tunnel: the key of the IPv4 path, whose packets look the same to the underlay. */
  readonly ipv4Key?: string;
  readonly remote: RemoteNode;
  readonly family: Family;
  /** The backend that carries the packets at present. */
  readonly backend: "vxlan" | "direct" | "bgp" | "wireguard" | "bridge";
  /** Size of the largest packet that a container sends on this path. */
  readonly fullBytes: number;
  /** Bytes that the tunnel adds. */
  readonly overheadBytes: number;
  /** Absent for a WireGuard path that no container uses. The probes of the mesh decide about it. */
  readonly ends?: PathEnds;
}

export interface PathEnds {
  readonly network: string;
  readonly source: Ip;
  /** One address per block of the other node, because each block has its own route. */
  readonly destinations: readonly Ip[];
}

interface Carrier extends Pick<MonitoredPath, "backend" | "overheadBytes"> {
  readonly mtu: number;
}

export function monitoredPaths(fabric: MonitoredFabric): MonitoredPath[] {
  const { self, networks, remotes, containerMtus } = fabric;
  const addressIn = addressChooser(fabric);
  const sources = networks.flatMap((network) => {
    const own = (self.blocks ?? []).filter((block) =>
      network.pools.some((pool) => cidrContainsCidr(pool, block)),
    );
    return [...Map.groupBy(own, cidrFamily)].flatMap(([family, [block]]) =>
      block && backendOf(network) ? [{ network, family, source: addressIn(block) }] : [],
    );
  });
  const encryption = { isSourceEncrypted: isSourceEncrypted(self, networks) };
  return remotes.flatMap((remote) => {
    const paths = new Map<string, MonitoredPath>();
    for (const { network, family, source } of sources) {
      const destinations = remote.prefixes
        .filter((prefix) => prefix.network === network.name && cidrFamily(prefix.cidr) === family)
        .map(({ cidr }) => addressIn(cidr));
      const { usesSharedLinks, usesBgp } = backendOf(network) ?? {};
      const containerMtu = containerMtus.get(network.name) ?? mtuMin;
      const scope = usesSharedLinks || usesBgp ? network.name : `${network.backend} ${containerMtu}`;
      const key = `${remote.name} ${family} ${scope}`;
      if (destinations.length === 0 || paths.has(key)) continue;
      const { mtu, ...carrier } = carrierOf(
        remote,
        network,
        family,
        fabric,
        needsWireguard(remote, encryption),
      );
      paths.set(key, {
        key,
        ...(family === 6 && carrier.overheadBytes > 0 && { ipv4Key: `${remote.name} 4 ${scope}` }),
        remote,
        family,
        ...carrier,
        fullBytes: Math.min(mtu, containerMtu, probeBytesMax),
        ends: { network: network.name, source, destinations },
      });
    }
    const coversMesh = paths.values().some(({ backend }) => backend === "wireguard");
    const needsMesh = self.wireguard?.isOptional ? remote.tunnel?.avoidsVxlan : remote.tunnel !== undefined;
    return [...paths.values(), ...(needsMesh && !coversMesh ? [meshPath(remote)] : [])];
  });
}

/** Returns a function that chooses an address of a block. Static addresses within the block may be on other nodes. */
function addressChooser({ self, remotes }: MonitoredFabric): (block: Cidr) => Ip {
  const claimed = new Set([
    ...(self.blocks ?? []),
    ...remotes.flatMap(({ prefixes }) => prefixes.map(({ cidr }) => cidr)),
  ]);
  return (block) => {
    let ip = cidrFirst(block);
    if (hostCidr(ip) === block) return ip;
    while (claimed.has(hostCidr(ip)) && cidrContains(block, ipAdd(ip, 1))) ip = ipAdd(ip, 1);
    return ip;
  };
}

function carrierOf(
  remote: RemoteNode,
  network: FabricNetwork,
  family: Family,
  { self, proven, underlayMtu }: MonitoredFabric,
  avoidsVxlan: boolean,
): Carrier {
  const { encrypts, usesBgp, usesVxlan, bridgeName } = backendOf(network) ?? {};
  const plain = { overheadBytes: 0, mtu: underlayMtu };
  if (usesBgp) return { backend: "bgp", ...plain };
  if (encrypts || (usesVxlan && avoidsVxlan)) {
    // The MTU of the route makes containers send smaller packets, but no interface has less than `mtuMin`.
    const mtu = Math.max(mtuMin, remote.tunnel?.mtu ?? 0);
    return { backend: "wireguard", overheadBytes: wireguardOverheadBytes, mtu };
  }
  if (!usesVxlan || proven.has(pathKey({ node: remote.name, network: network.name, family })))
    return { backend: "direct", ...plain };
  return {
    backend: bridgeName ? "bridge" : "vxlan",
    overheadBytes: vxlanOverheadBytes(self.underlay),
    mtu: fabricMtu(underlayMtu, self.underlay),
  };
}

function meshPath(remote: RemoteNode): MonitoredPath {
  return {
    key: `${remote.name} mesh`,
    remote,
    family: 4,
    backend: "wireguard",
    fullBytes: mtuMin,
    overheadBytes: wireguardOverheadBytes,
  };
}
