/**
 * The difference between the desired peers of a WireGuard device and its current ones. Pure.
 *
 * Adding a prefix to a peer takes it from its previous peer in one step, without losing a packet. Replacing a peer's list
 * empties it for a moment, so that happens only when a prefix has left the fabric. Peers are removed last.
 */
import type { Cidr } from "../../base/addr/index.ts";
import type { UdpEndpoint, WireguardPeer, WireguardPeerChange } from "../../kernel/index.ts";
import { wireguardLimits } from "./limits.ts";

export interface DesiredPeer {
  readonly publicKey: string;
  readonly allowed: readonly Cidr[];
  /** Absent: the current one stays, because an endpoint that WireGuard has learned is not drift. */
  readonly endpoint?: UdpEndpoint | undefined;
  /**
   * Recreates the peer. WireGuard refuses a handshake with an earlier timestamp than the peer's last one (WireGuard
   * paper, section 5.1), which locks out a node whose clock went back.
   */
  readonly needsReset?: boolean;
  /** The peer gets no keepalive. */
  readonly isIdle?: boolean;
}

export function planPeers(
  desired: readonly DesiredPeer[],
  current: readonly WireguardPeer[],
): WireguardPeerChange[] {
  const remaining = new Map(current.map((peer) => [peer.publicKey, peer]));
  const inUse = new Set(desired.flatMap(({ allowed }) => allowed));
  const changes: WireguardPeerChange[] = [];
  for (const { publicKey, allowed: all, endpoint: next, needsReset, isIdle } of desired) {
    const keepaliveSeconds = isIdle ? 0 : wireguardLimits.keepaliveSeconds;
    const found = remaining.get(publicKey);
    remaining.delete(publicKey);
    if (needsReset) changes.push({ publicKey, isRemoved: true });
    const peer = needsReset ? undefined : found;
    const endpoint = needsReset ? (next ?? found?.endpoint) : next;
    const present = new Set(peer?.allowed);
    const replacesAllowed = present.values().some((prefix) => !inUse.has(prefix));
    const allowed = replacesAllowed ? all : all.filter((prefix) => !present.has(prefix));
    if (endpoint || replacesAllowed || allowed.length > 0 || peer?.keepaliveSeconds !== keepaliveSeconds)
      changes.push({ publicKey, keepaliveSeconds, allowed, replacesAllowed, ...(endpoint && { endpoint }) });
  }
  return [...changes, ...remaining.keys().map((publicKey) => ({ publicKey, isRemoved: true }))];
}
