/**
 * Decides when a node may use its addresses: while `now − last renewal < reclaimAfter − margin`, on a clock that never
 * jumps. That difference is the length of the lease, which the operator sets (authority/lease-lengths.ts).
 *
 * This is safe for three reasons.
 * - The node counts from before it sent the renewal, and a server from when it saw the renewal, which is later. A server
 *   may count less time than has passed, but never more (authority/lease-watch.ts).
 * - Both count with the `reclaimAfterMs` of the stored lease, which never shrinks within an epoch. The setting only
 *   proposes that value, so a change of it or a lost answer cannot make them disagree.
 * - The node alone subtracts the margin. It is at least a 24th of
 *   `reclaimAfter`, which covers clocks whose speeds differ by 4 %. A short lease has a larger share, which covers the
 *   node's tick and the time to remove its routes.
 *
 * A renewal counts at once, so a full disk ends no lease. Across restarts of the agent, the journal keeps the renewal as a
 * `BootInstant` (boot-clock.ts). When the time since then is unknown, the node is fenced until it is renewed.
 *
 * A restarted agent without servers therefore continues until its lease expires. After a reboot no container is
 * left that could use an address, so the node waits for a renewal.
 */
import { FabricError } from "../base/errors/index.ts";

/** Time without renewal after which a node's blocks are free, in a fabric without a setting. */
export const reclaimAfterDefaultMs = 24 * 3600 * 1000;
/** Margin of a short lease, unless that is more than a quarter of the time until its blocks are free. */
export const shortMarginMs = 60_000;

/** Returns how much earlier than the servers a node ends its lease. */
export function marginOf(reclaimAfterMs: number): number {
  return Math.round(Math.max(reclaimAfterMs / 24, Math.min(reclaimAfterMs / 4, shortMarginMs)));
}

/** Returns how long a node works without a server. */
export function lengthOf(reclaimAfterMs: number): number {
  return reclaimAfterMs - marginOf(reclaimAfterMs);
}

/** The inverse of `lengthOf`: returns the length with its margin. */
export function reclaimAfterOf(lengthMs: number): number {
  return lengthMs + Math.round(Math.max(lengthMs / 23, Math.min(lengthMs / 3, shortMarginMs)));
}

/** The node lease, as the node knows it. */
export interface KnownNodeLease {
  readonly epoch: number;
  readonly reclaimAfterMs: number;
  /** On the process's monotonic clock. Absent: no renewal known to this process. */
  readonly renewedAtMs?: number;
  /** The renewal recorded in the journal. */
  readonly journaledAtMs?: number;
  /** The lease has ended, and the node is claiming its addresses in this epoch (node/regain.ts). */
  readonly nextEpoch?: number;
}

export interface Renewal {
  readonly epoch: number;
  readonly reclaimAfterMs: number;
  /** Time at which the node sent it. */
  readonly atMs: number;
}

/** Returns the lease with a renewal that is later than the known one; undefined if the renewal is of another lease. */
export function withRenewal(
  nodeLease: KnownNodeLease | undefined,
  renewal: Renewal,
): KnownNodeLease | undefined {
  const { epoch, reclaimAfterMs, atMs } = renewal;
  if (nodeLease?.epoch !== epoch || nodeLease.nextEpoch !== undefined) return undefined;
  if (atMs <= (nodeLease.renewedAtMs ?? Number.NEGATIVE_INFINITY)) return nodeLease;
  // With another length, the journal is outdated whatever its age.
  return {
    ...(reclaimAfterMs === nodeLease.reclaimAfterMs && nodeLease),
    epoch,
    reclaimAfterMs,
    renewedAtMs: atMs,
  };
}

export type FenceStatus =
  | { readonly kind: "open"; readonly epoch: number; readonly untilMs: number }
  | { readonly kind: "fenced"; readonly why: "not joined" | "not renewed" | "expired" };

export function fenceStatus(
  nodeLease: KnownNodeLease | undefined,
  nowMs: number,
  marginMs?: number,
): FenceStatus {
  if (!nodeLease) return { kind: "fenced", why: "not joined" };
  if (nodeLease.renewedAtMs === undefined) return { kind: "fenced", why: "not renewed" };
  const { renewedAtMs, reclaimAfterMs } = nodeLease;
  const untilMs = renewedAtMs + reclaimAfterMs - (marginMs ?? marginOf(reclaimAfterMs));
  return nowMs < untilMs
    ? { kind: "open", epoch: nodeLease.epoch, untilMs }
    : { kind: "fenced", why: "expired" };
}

export function fencedError(action: string, why: "not joined" | "not renewed" | "expired"): FabricError {
  const because = {
    "not joined": "the node has not joined a server yet",
    "not renewed": "no server has confirmed the node lease since the restart or restore",
    expired: "the node lease has expired, so other nodes may get its blocks",
  }[why];
  return new FabricError("IPAM_FENCED", `${action}: ${because}`, {
    fix: "restore the connection to a server",
    details: { why },
  });
}
