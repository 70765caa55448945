/**
 * Decides when a node may allocate: while `now − last renewal < reclaimAfter − margin`, on a clock that never
 * jumps.
 *
 * This is safe because the node counts from before it sent the renewal, and a server from when it saw the
 * renewal, which is later. The node stops `margin` before any server frees its blocks. The margin (1 h of 24 h)
 * covers clocks whose speeds differ by up to 4 %, and the time to remove endpoints from the fabric.
 *
 * Across restarts of the agent, the journal keeps the renewal as a `BootInstant` (boot-clock.ts). When the time since
 * then is unknown, the node is fenced until it is renewed.
 *
 * A restarted agent without servers therefore continues until its lease expires. After a reboot no container is
 * left that could use an address, so the node waits for a renewal.
 */
import { FabricError } from "../base/errors/index.ts";

/** Time without renewal after which a node's blocks are free. */
export const reclaimAfterDefaultMs = 24 * 3600 * 1000;
/** A disconnected node stops using its blocks this much earlier. */
export const marginDefaultMs = 3600 * 1000;

/** The node lease, as the node knows it. */
export interface KnownNodeLease {
  readonly epoch: number;
  readonly reclaimAfterMs: number;
  /** On the process's monotonic clock. Absent: no renewal known to this process. */
  readonly renewedAtMs?: number;
  /** The renewal recorded in the journal. */
  readonly journaledAtMs?: number;
}

export type FenceStatus =
  | { readonly kind: "open"; readonly epoch: number; readonly untilMs: number }
  | { readonly kind: "fenced"; readonly why: "not joined" | "not renewed" | "expired" };

export function fenceStatus(
  nodeLease: KnownNodeLease | undefined,
  nowMs: number,
  marginMs: number,
): FenceStatus {
  if (!nodeLease) return { kind: "fenced", why: "not joined" };
  if (nodeLease.renewedAtMs === undefined) return { kind: "fenced", why: "not renewed" };
  const untilMs = nodeLease.renewedAtMs + nodeLease.reclaimAfterMs - marginMs;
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
