/**
 * The backends that users can choose for a network. A backend is one file or folder here, and one entry in this list:
 * the command line, the HTTP API, the Docker driver and the plan read it. Released names stay, because networks are
 * stored with them.
 */
import { type Cidr, cidrContains } from "../../base/addr/index.ts";
import type { FabricNetwork, FabricSelf } from "../desired.ts";
import type { Segment } from "../endpoint/spec.ts";
import { auto } from "./auto.ts";
import { type Backend, segmentOn } from "./backend.ts";
import { bgp } from "./bgp.ts";
import { bridge } from "./bridge.ts";
import { direct } from "./direct.ts";
import { vxlan } from "./vxlan.ts";
import { wireguard } from "./wireguard.ts";

export type { BackendContext, Device, DeviceLink } from "./backend.ts";
export { segmentLinks, tunnelName as segmentTunnelOf } from "./bridge.ts";
export { needsWireguard, vxlanHop } from "./vxlan.ts";
export { carryByWireguard } from "./wireguard-route.ts";

/** The first one is the default. */
export const knownBackends = { auto, direct, vxlan, bgp, bridge, wireguard } as const satisfies Readonly<
  Record<string, Backend>
>;

export type BackendName = keyof typeof knownBackends;
export const backendNames = Object.keys(knownBackends) as BackendName[];
const byName = new Map<string, Backend>(Object.entries(knownBackends));

/** Undefined for a name that this release does not have, as in a network that a later one has created. */
export function backendOf({ backend }: { readonly backend: string }): Backend | undefined {
  return byName.get(backend);
}

/** The bridge whose ports are the network's containers; undefined where they are routed. */
export function bridgeOf(network: FabricNetwork): string | undefined {
  return backendOf(network)?.bridgeName?.(network);
}

export function encryptedPools(networks: readonly FabricNetwork[]): Cidr[] {
  return networks.filter((network) => backendOf(network)?.encrypts).flatMap(({ pools }) => pools);
}

/** True if the node's own address belongs to an encrypted network. */
export function isSourceEncrypted({ fabric }: FabricSelf, networks: readonly FabricNetwork[]): boolean {
  return encryptedPools(networks).some((pool) => fabric?.some((ip) => cidrContains(pool, ip)));
}

/** Whether BGP peers learn the network's blocks. */
export function isAdvertised(network: { readonly backend: string; readonly advertise?: true }): boolean {
  return network.advertise === true || backendOf(network)?.usesBgp === true;
}

export function hasSegment(network: { readonly backend: string }): boolean {
  return backendOf(network)?.bridgeName !== undefined;
}

/** The link-layer segment of a network's containers on this node; undefined where they are routed. */
export function segmentOf(
  network: FabricNetwork,
  self: FabricSelf,
  underlayMtu: number,
): Segment | undefined {
  const name = bridgeOf(network);
  return name === undefined ? undefined : segmentOn(name, { self, network, underlayMtu });
}
