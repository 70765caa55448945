/** Name, addresses and packet size of a node's WireGuard link. */
import { createHash } from "node:crypto";
import { parseCidr } from "../../base/addr/index.ts";
import { mtuMin } from "../underlay.ts";

export const wireguardPrefix = "heddlewg";

/** Each node has one address of this reserved range (RFC 1112 section 4). Only probes between agents use them. */
export const probeRange = parseCidr("254.0.0.0/8");
export const meshProbePort = 7274;

/** Table with a route through WireGuard to each remote block. Packets from encrypted networks use it. */
export const encryptedTable = 7372;

/** An outer IPv6 header (40 bytes), UDP (8) and WireGuard (32). A peer's endpoint may change its family at any time. */
export const wireguardOverheadBytes = 80;

/** The name differs per node, because `wireguard-go` has one socket directory for all namespaces of a machine. */
export function wireguardLinkName(nodeId: string): string {
  return `${wireguardPrefix}${createHash("sha256").update(nodeId).digest("hex").slice(0, 7)}`;
}

export function wireguardMtu(underlayMtu: number): number {
  return Math.max(mtuMin, underlayMtu - wireguardOverheadBytes);
}
