/**
 * Decides whether a node may send VXLAN to another node, and anything at all to its private address. Pure.
 *
 * `vxlanRule` classifies a pair by its settings, and vxlan-verdict.ts has the last word, from what has happened between the two.
 *
 * VXLAN between public addresses is readable on the Internet. A packet for another site's private address follows the
 * default route, and providers take it for a scan. docs/internals/invariants.md#paths has the reasons.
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
