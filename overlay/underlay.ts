/**
 * The network below the fabric: a node's underlay addresses, the links that carry them, and the packet size that they
 * leave for containers.
 *
 * VXLAN adds an outer IP header (20 or 40 bytes), UDP (8), VXLAN (8) and the inner Ethernet header (14): 50 bytes over
 * IPv4, 70 over IPv6 (RFC 7348 section 5). Every endpoint gets the MTU of the worst path that it may use, so that no
 * path change makes a connection hang on a lost "fragmentation needed".
 */
import { type Family, familyOf, type Ip } from "../base/addr/index.ts";
import type { Address, Link } from "../kernel/index.ts";
import type { FabricSelf } from "./desired.ts";

const overheadBytes = { 4: 50, 6: 70 } as const;
/** The minimum MTU of IPv6 (RFC 8200 section 5). */
export const mtuMin = 1280;
/** Ethernet's MTU, assumed until the address exists. */
const assumedMtu = 1500;

export interface Tables {
  readonly links: readonly Link[];
  readonly addresses: readonly Address[];
}

export function underlayLinks(self: FabricSelf, { links, addresses }: Tables): Link[] {
  const indexes = new Set(
    addresses.filter(({ ip }) => self.underlay.includes(ip)).map(({ linkIndex }) => linkIndex),
  );
  return links.filter((link) => indexes.has(link.index));
}

/** The smallest MTU of these links, because a packet may use any of them. */
export function underlayMtu(self: FabricSelf, tables: Tables): number {
  const mtus = underlayLinks(self, tables).map((link) => link.mtu);
  return mtus.length === 0 ? assumedMtu : Math.min(...mtus);
}

/** MTU inside the fabric, for an underlay link of `linkMtu` on a node with these underlay addresses. */
export function fabricMtu(linkMtu: number, underlay: readonly Ip[]): number {
  return Math.max(mtuMin, linkMtu - vxlanOverheadBytes(underlay));
}

export function vxlanOverheadBytes(underlay: readonly Ip[]): number {
  return overheadBytes[outerFamily(underlay) ?? 6];
}

/** The family of the outer header: IPv4 wherever the node has it. Undefined without any underlay address. */
export function outerFamily(underlay: readonly Ip[]): Family | undefined {
  const families = underlay.map(familyOf);
  return families.includes(4) ? 4 : families[0];
}

/** A node uses one underlay address per family: the first. */
export function firstOf(family: Family, underlay: readonly Ip[]): Ip | undefined {
  return underlay.find((ip) => familyOf(ip) === family);
}
