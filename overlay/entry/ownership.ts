/**
 * Marks of Heddle's own kernel entries, and the addresses that are the same on every node. An entry without
 * such a mark is never changed or deleted.
 *
 * - Routes and rules have protocol 72.
 * - Links have an alias `heddle:…`. Linux cannot create a link with its alias, so until then the name marks it.
 * - nftables objects are in the tables `inet heddle` and `bridge heddle`.
 * - Neighbour and FDB entries cannot be marked; they belong to Heddle exactly when their device does.
 */

import {
  cidrContains,
  cidrFromIp,
  type Family,
  type Ip,
  type Ipv4,
  type Ipv6,
  ipAdd,
  type Mac,
  parseIpv4,
  parseIpv6,
  privateMac,
} from "../../base/addr/index.ts";
import { lazyCrypto } from "../../base/memory/index.ts";
import type { Link } from "../../kernel/index.ts";
import { coreTables } from "../tables/names.ts";

/** rtm_protocol of every route of Heddle. */
export const routeProtocol = 72;
/** Table with one unreachable route per pool; only rules for traffic from fabric addresses use it. */
export const poolTable = 7272;
/** Table with the blocks that BIRD announces. No rule uses it, so it does not affect packets. */
export const announcedTable = 7072;
/** Priorities of the two rules of each pool; plan/pool-entries.ts explains how they work together. */
export const poolRulePriority = { claimedHere: 7271, claimed: 7272, unclaimed: 7273 } as const;
const plainTable = 7472;
const encryptedTable = 7473;
const hostsTable = 7474;
const repliesTable = 7475;
/** The tables and priorities of a `DesiredExtension`. Its rules precede those of plan/wireguard-entries.ts. */
export const extensionTables = { plainTable, encryptedTable, hostsTable, repliesTable } as const;
export const extensionRulePriority = {
  transit: poolRulePriority.claimedHere - 6,
  replies: poolRulePriority.claimedHere - 5,
  hosts: poolRulePriority.claimedHere - 4,
  pools: poolRulePriority.claimedHere - 3,
} as const;
const guardRulePriority = { priority: poolRulePriority.claimedHere - 7 };
const firstTable = 1073741824;
/** See plan/flush-guard.ts. Its rules precede all others of Heddle. Alone, its bit of `closedMark` means nothing to iptables. */
export const flushGuard = { ...guardRulePriority, firstTable, mark: 0x800 } as const;
/** Routes up to this metric take precedence over those that BIRD has learned. */
export const hostMetricMax = 4999;

export const vxlanDevice = "heddle0";
export const hostPrefix = "hd";
/** The host end that all WireGuard peers of a gateway share. */
export const wireguardPeersLink = `${hostPrefix}peers`;
const peerPrefix = "hp";
const aliasMark = "heddle:";
export const nftFamily = "inet";
export const nftTableName = coreTables.packets.name;
/** The value with which Heddle turns forwarding on: see host/forwarding.ts. */
export const ownForwarding = 72;
/** Heddle's chain in the tables of iptables: see nft/docker-filter.ts. */
export const acceptChain = "HEDDLE-FORWARD";
/** The bit of the mark by which a packet skips that chain. kube-proxy, portmap, Calico and Tailscale use higher ones. */
export const outsideMark = 0x1000;
/** The bits by which that chain drops a packet: see nft/routed-clients.ts. They include `outsideMark`. */
export const closedMark = 0x1800;

/** The gateway of every container, and the address of every node's DNS listener. */
export const gateway4: Ipv4 = parseIpv4("169.254.1.1");
export const gateway6: Ipv6 = parseIpv6("fe80::1");

export function gatewayOf(family: Family): Ip {
  return family === 4 ? gateway4 : gateway6;
}

/** Gateways of handed-over interfaces: 169.254.1.1, 169.254.1.2, …; all other interfaces use number 1. */
export const gatewaysMax = 254;

/** `number` is 1 to `gatewaysMax`. */
export function numberedGateway(family: Family, number: number): Ip {
  return ipAdd(gatewayOf(family), number - 1);
}

export const gatewayRanges = [cidrFromIp(gateway4, 24), cidrFromIp(gateway6, 120)] as const;

export function isGateway(ip: Ip): boolean {
  return gatewayRanges.some((range) => cidrContains(range, ip));
}

/** IFALIASZ is 256 including the final zero byte; common container ids have 64 characters. */
const aliasMax = 255;

/** `hd` and 12 hex digits of a hash: the same for the same interface after a restart, 14 characters. */
export function hostInterfaceName(containerId: string, ifname: string): string {
  const hash = lazyCrypto().createHash("sha256").update(`${containerId}\0${ifname}`).digest("hex");
  return `${hostPrefix}${hash.slice(0, 12)}`;
}

/** Name of that host end's peer until the runtime moves it into a sandbox. */
export function peerInterfaceName(hostIfname: string): string {
  return `${peerPrefix}${hostIfname.slice(hostPrefix.length)}`;
}

/**
 * MAC of a container's interface, derived from its first address instead of random. An address that is reused after its
 * quarantine has the same MAC, so no cache can hold a wrong pair. A repeated attach also gets the same result.
 */
export function containerMac(ip: Ip): Mac {
  return privateMac(lazyCrypto().createHash("sha256").update(`container ${ip}`).digest());
}

export function endpointAlias(containerId: string, ifname: string): string {
  return `${aliasMark}${containerId.slice(0, aliasMax - aliasMark.length - ifname.length - 1)}/${ifname}`;
}

/** The reverse of `endpointAlias`. A very long id is cut. */
export function endpointOfAlias(alias = ""): { readonly containerId: string; readonly ifname: string } {
  const slash = alias.lastIndexOf("/");
  return { containerId: alias.slice(aliasMark.length, slash), ifname: alias.slice(slash + 1) };
}

/**
 * The names of the links that Heddle creates on the host (docs/reference/kernel.md#interfaces). Each is down until it has its
 * alias. A container's end (`hp…`) and the peers' tunnel (`heddlepr…`) get none, and stay down until they leave the host.
 */
const ownName = /^(?:h[dp][0-9a-f]{12}|hd(?:br|vx)[0-9a-f]{10}|heddle(?:wg|pr)[0-9a-f]{7}|heddle0|hdpeers)$/;
/** This link never has an alias, because it exists only while the agent has it open. */
export const probeLink = `${hostPrefix}probe`;

/** True also for a link that is being created, or that a killed process has left without its alias. */
export function isOurs({ name, alias, up }: Link): boolean {
  if (alias) return alias.startsWith(aliasMark);
  return name === probeLink || (!up && ownName.test(name));
}

/** The alias of a link of a backend. */
export function deviceAlias(purpose: string): string {
  return `${aliasMark}${purpose}`;
}

/** True for a link of a backend. A WireGuard link counts only with its alias, because its creation takes several steps. */
export function isDevice(link: Link): boolean {
  const { kind } = link.detail;
  return isOurs(link) && (link.alias ? kind !== "veth" : kind === "vxlan" || kind === "bridge");
}

/** True for the host end of a container's interface. */
export function isHostEnd(link: Link): boolean {
  return link.detail.kind === "veth" && link.name.startsWith(hostPrefix) && isOurs(link);
}
