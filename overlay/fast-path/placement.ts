/**
 * Decides which links get the programs of the cache. A flow is cached if it arrives on a link with the ingress program and
 * leaves on one with the egress program.
 *
 * - Host ends of routed containers, the VXLAN device, and the host's Ethernet links with an address get them. Bridges and
 *   tunnels of other software, layer-2 networks and WireGuard do not.
 * - A cached packet passes the queue of its outgoing link, but no tc filter of its incoming one. So a link with an ingress
 *   qdisc, as the `bandwidth` plugin adds it, gets no ingress program.
 * - Over IPv4, cached packets skip the VXLAN device. So that device gets no program if it has any qdisc.
 */
import { familyOf, type Ip } from "../../base/addr/index.ts";
import { type Link, type LinkHook, type Qdisc, scopeUniverse } from "../../kernel/index.ts";
import { isDevice, isHostEnd, isOurs, vxlanDevice } from "../entry/ownership.ts";
import type { Tables } from "../underlay.ts";

export const linkHooks: readonly LinkHook[] = ["ingress", "egress"];

export interface Tunnel {
  readonly linkIndex: number;
  readonly vni: number;
  readonly port: number;
  /** The IPv4 address whose VXLAN packets the cache unwraps itself. If absent, it takes them from the device. */
  readonly unwrapsAt?: Ip;
}

export interface Placement {
  /** The indexes of the links that get the program of each hook. */
  readonly programs: Readonly<Record<LinkHook, ReadonlySet<number>>>;
  readonly tunnel: Tunnel | undefined;
  /** The names of the host's own links among them. */
  readonly uplinks: readonly string[];
  readonly containers: number;
  /** The names of the links that lack a program because of a qdisc. */
  readonly shaped: readonly string[];
}

export interface PlacementInput extends Tables {
  readonly qdiscs: readonly Qdisc[];
  /** The node's underlay addresses. */
  readonly underlay: readonly Ip[];
}

export function planPlacement(input: PlacementInput): Placement {
  const { links, qdiscs } = input;
  const filtering = indexesOf(qdiscs.filter(({ kind }) => kind === "ingress" || kind === "clsact"));
  const queueing = indexesOf(qdiscs.filter(({ kind }) => kind !== "noqueue"));
  const containers = links.filter((link) => isHostEnd(link) && link.masterIndex === undefined);
  const uplinks = uplinksOf(input);
  const both = [...containers, ...uplinks];
  const egress = new Set(both.map(({ index }) => index));
  const ingress = new Set([...egress].filter((index) => !filtering.has(index)));
  const shaped = both.filter(({ index }) => filtering.has(index));

  const device = links.find((link) => link.name === vxlanDevice && isDevice(link));
  const tunnel = device && !queueing.has(device.index) ? tunnelOf(device, ingress, input) : undefined;
  if (tunnel) egress.add(tunnel.linkIndex);
  if (tunnel && !tunnel.unwrapsAt) ingress.add(tunnel.linkIndex);
  if (device && !tunnel) shaped.push(device);
  return {
    programs: { ingress, egress },
    tunnel,
    uplinks: uplinks.map(({ name }) => name),
    containers: containers.length,
    shaped: shaped.map(({ name }) => name),
  };
}

function uplinksOf({ links, addresses, underlay }: PlacementInput): Link[] {
  const addressed = indexesOf(addresses.filter(({ scope }) => scope === scopeUniverse));
  const ofUnderlay = indexesOf(addresses.filter(({ ip }) => underlay.includes(ip)));
  const isVirtual = ({ detail }: Link) => detail.kind === "bridge" || detail.kind === "vxlan";
  return links.filter(
    (link) =>
      link.mac !== undefined &&
      link.name !== "lo" &&
      !isOurs(link) &&
      link.masterIndex === undefined &&
      (isVirtual(link) ? ofUnderlay : addressed).has(link.index),
  );
}

function tunnelOf(device: Link, ingress: ReadonlySet<number>, tables: Tables): Tunnel | undefined {
  if (device.detail.kind !== "vxlan") return undefined;
  const { vni, port, local } = device.detail;
  const holder = tables.addresses.find(({ ip }) => ip === local)?.linkIndex;
  // Packets for an address on loopback arrive on any uplink.
  const isSeen = tables.links.some(
    ({ index, name }) => index === holder && (ingress.has(index) || name === "lo"),
  );
  const unwraps = local !== undefined && familyOf(local) === 4 && isSeen;
  return { linkIndex: device.index, vni, port, ...(unwraps && { unwrapsAt: local }) };
}

function indexesOf(entries: readonly { readonly linkIndex: number }[]): Set<number> {
  return new Set(entries.map(({ linkIndex }) => linkIndex));
}
