/** The last word on VXLAN with one node: the rule of vxlan-rule.ts, and what has happened between the two. Pure. */
import type { Reach, VxlanRule } from "./vxlan-rule.ts";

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
