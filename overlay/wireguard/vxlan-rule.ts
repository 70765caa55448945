/**
 * Decides whether a node may send VXLAN to another node, and anything at all to its private address. Pure.
 *
 * `vxlanRule` classifies a pair by its settings, and `vxlanVerdict` has the last word, from what has happened between the two.
 *
 * VXLAN between public addresses is readable on the Internet. A packet for another site's private address follows the
 * default route, and providers take it for a scan. docs/internals/decisions/packets.md#encryption-between-sites has the reasons.
 */
import {
  cidrContains,
  cidrPrefix,
  familyOf,
  type Ip,
  isPublicIp,
  sharesSite,
} from "../../base/addr/index.ts";
import { type Link, localTable, type Route } from "../../kernel/index.ts";
import { defaultZone } from "../../registry/index.ts";
import { routeProtocol } from "../entry/ownership.ts";
import { firstOf, outerFamily } from "../underlay.ts";

/**
 * The way from this node to another node's underlay address:
 * - `link`: both are on one link, and one of them has a public address
 * - `public`: the way has a public address at one end, and passes a router
 * - `private`: the address probably belongs to this node's private network, but another machine may have it there
 * - `unknown`: only the default route leads to the private address
 * - `own`: this node has the same address, or routes it to a bridge of its own containers
 */
export type Reach = "link" | "public" | "private" | "unknown" | "own";

/**
 * - `open`: VXLAN from the start, and WireGuard while only that answers
 * - `trial`: the same, but VXLAN is given up for good unless it answers
 * - `proof`: WireGuard from the start, and VXLAN while that answers
 * - `fallback`: like `closed`, but like `proof` while no handshake has ever succeeded
 * - `closed`: only WireGuard, once that answers
 * - `sealed`: only WireGuard, also if that never answers
 */
export type VxlanRule = "open" | "trial" | "proof" | "fallback" | "closed" | "sealed";

/**
 * - `allowed`: VXLAN is used while it answers
 * - `unproven`: the same for a path that is in use; after that it is not probed again
 * - `forbidden`: a path that is in use is left as soon as WireGuard answers
 * - `expiring`: the same, but the path is left after `graceRounds` in any case
 */
export type Permission = "allowed" | "unproven" | "forbidden" | "expiring";

export interface Evidence {
  /** A message of the other node has ever arrived through WireGuard. */
  readonly hasMet: boolean;
  /** The other node has answered through VXLAN at its present address. */
  readonly hasAnswered: boolean;
  /** A relay or WireGuard itself has shown that its private address is of this site. */
  readonly isSameSite: boolean;
  /** WireGuard has had its time for a first handshake. */
  readonly hasWaited: boolean;
  /** This node has a WireGuard device. */
  readonly hasDevice: boolean;
  /** Another node of the fabric is a relay. */
  readonly hasRelay: boolean;
  /** This node routes through VXLAN at present. */
  readonly usesVxlan: boolean;
  /** This host may not forward the packets of containers from WireGuard. */
  readonly isFiltered: boolean;
  /** The fabric has a tenant's machine. Its join must cut no path, so a pair gives up VXLAN only after a handshake. */
  readonly isGuarded?: boolean | undefined;
}

export interface VxlanVerdict {
  readonly permission: Permission;
  /** An exchange through WireGuard would end VXLAN on both nodes, before this host can do without it. */
  readonly holdsBackWireguard: boolean;
}

export interface Place {
  readonly underlay: readonly Ip[];
  readonly zone: string;
}

export interface Surroundings {
  /** From `specificRoutes`. */
  readonly routes: readonly Route[];
  /** From `containerBridges`. */
  readonly bridges?: readonly number[];
  /** The address at which this node reaches its server. */
  readonly server?: Ip | undefined;
}

export interface PairFacts {
  readonly reach: Reach;
  /** The setting of the fabric is on. */
  readonly encrypts: boolean;
  /** The upgrade is finished. Until then, a path between public addresses may fall back to VXLAN, as in release 0.10.0. */
  readonly isStrict: boolean;
  /** One of the two nodes has `--public-address`. */
  readonly isDeclared: boolean;
  readonly hasPublicUnderlay: boolean;
}

/** Shorter prefixes stand for the default route, such as the 0.0.0.0/1 of a VPN, or 2000::/3. */
const specificPrefixMin = 7;

/** Returns the routes by which the host's operator or a VPN has said where a range is. */
export function specificRoutes(routes: readonly Route[]): Route[] {
  return routes.filter(
    ({ to, type, protocol, table }) =>
      type === "unicast" &&
      protocol !== routeProtocol &&
      table !== localTable &&
      cidrPrefix(to) >= specificPrefixMin,
  );
}

/** Returns the indexes of the bridges that lead only to local containers, whatever their names. An uplink is no veth. */
export function containerBridges(links: readonly Link[]): number[] {
  const leadingOut = new Set(
    links.filter(({ detail }) => detail.kind !== "veth").map((port) => port.masterIndex),
  );
  return links.flatMap(({ index, detail }) =>
    detail.kind === "bridge" && !leadingOut.has(index) ? index : [],
  );
}

/** Returns the address to which this node would send VXLAN, or else the other node's first one. */
export function tunnelAddress(
  self: Pick<Place, "underlay">,
  { underlay }: Pick<Place, "underlay">,
): Ip | undefined {
  return firstOf(outerFamily(self.underlay) ?? 4, underlay) ?? underlay[0];
}

export function reachOf(self: Place, node: Place, { routes, bridges = [], server }: Surroundings): Reach {
  const address = tunnelAddress(self, node);
  const own = address && firstOf(familyOf(address), self.underlay);
  if (!address || !own) return address && isPublicIp(address) ? "public" : "unknown";
  if (address === own) return "own";
  const [route] = routes
    .filter(({ to }) => cidrContains(to, address))
    .sort((a, b) => cidrPrefix(b.to) - cidrPrefix(a.to));
  // Nodes that run in containers share such a bridge with their host, and a router on it leads further.
  const isOnBridge = route && route.via === undefined && bridges.includes(route.linkIndex ?? 0);
  if (isOnBridge && !cidrContains(route.to, own)) return "own";
  if (isPublicIp(address) || isPublicIp(own)) {
    if (route && route.via === undefined && !route.isMultipath) return "link";
    return route || isPublicIp(address) ? "public" : "unknown";
  }
  const isInSite = [own, server].some((ip) => ip && sharesSite(ip, address));
  return route || isInSite || (self.zone === node.zone && self.zone !== defaultZone) ? "private" : "unknown";
}

export function vxlanRule(facts: PairFacts): VxlanRule {
  const { reach, encrypts, isStrict, isDeclared, hasPublicUnderlay } = facts;
  if (!encrypts) return reach === "unknown" ? "trial" : "open";
  switch (reach) {
    case "link":
      return "open";
    case "private":
      return "proof";
    case "public":
      if (isStrict) return "sealed";
      return isDeclared ? "closed" : "fallback";
    case "unknown":
      return isDeclared || hasPublicUnderlay ? "closed" : "fallback";
    case "own":
      return "closed";
    default:
      return reach satisfies never;
  }
}

/** Returns true if a pair takes VXLAN before anything has answered. */
export function startsOnVxlan(rule: VxlanRule = "open"): boolean {
  return rule === "open" || rule === "trial";
}

/** Says whether a pair may use VXLAN now. */
export function vxlanVerdict(rule: VxlanRule, reach: Reach, evidence: Evidence): VxlanVerdict {
  const { hasMet, hasAnswered, isSameSite, hasWaited, hasDevice, hasRelay, usesVxlan, isFiltered } = evidence;
  if (evidence.isGuarded && reach !== "public") {
    if (isFiltered && usesVxlan) return { permission: "allowed", holdsBackWireguard: true };
    if (hasMet) return { permission: "forbidden", holdsBackWireguard: false };
  }
  if (rule === "open" || rule === "proof") return { permission: "allowed", holdsBackWireguard: false };
  const mayFallBack = rule === "fallback" && !hasMet;
  const holdsBackWireguard =
    reach === "public" && rule !== "trial" && isFiltered && (mayFallBack || usesVxlan);
  if (rule === "sealed") return { permission: "expiring", holdsBackWireguard };
  const isPrivate = reach === "unknown";
  // Without a relay, WireGuard has no other address of a node behind NAT.
  const isHopeless = !hasDevice || hasAnswered || (isPrivate && !hasRelay);
  const isAllowed = (isPrivate && (hasAnswered || isSameSite)) || (mayFallBack && (isHopeless || hasWaited));
  const otherwise = isPrivate ? "unproven" : "forbidden";
  return { permission: isAllowed ? "allowed" : otherwise, holdsBackWireguard };
}
