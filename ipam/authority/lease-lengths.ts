/**
 * The fabric's setting of how long a node works without any server. A node's blocks wait for that time and a margin
 * (fence.ts). A fabric that an earlier release created has no record, and keeps its lease of 24 hours, margin included.
 */
import { FabricError } from "../../base/errors/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import { putRecord, type Store, type Write } from "../../store/index.ts";
import { reclaimAfterOf } from "../fence.ts";
import { decide, readTogether, type Snapshot, transaction } from "../plan/plan-reader.ts";
import { ipamKeys } from "../plan/records.ts";

export type NodeKind = "ordinary" | "ephemeral";

/** The stored record. A length that is absent was never set. */
export interface LeaseLengths {
  readonly ordinaryMs?: number;
  readonly ephemeralMs?: number;
}

const hourMs = 3600 * 1000;

export const leaseLengthLimits = {
  /** Time for which an ordinary node of a new fabric works without a server. */
  ordinaryLeaseMs: 14 * 24 * hourMs,
  /** Time for which an ephemeral node works without a server. */
  ephemeralLeaseMs: hourMs,
  /** Minimum lease of ordinary nodes.  */
  ordinaryLeaseMinMs: 2 * hourMs,
  /** Minimum lease of ephemeral nodes. */
  ephemeralLeaseMinMs: 15_000,
  /** Maximum lease. It ends before the 30 days in which a node may return with an expired certificate. */
  leaseMaxMs: 28 * 24 * hourMs,
} as const;

/** Returns the write that gives a new fabric its lengths. */
export function newFabricLeaseLengths(): Write {
  const lengths: LeaseLengths = { ordinaryMs: leaseLengthLimits.ordinaryLeaseMs };
  return putRecord(ipamKeys.leaseLengths, lengths);
}

/** Returns, per kind of node, the time from a renewal until its blocks are free. The snapshot must include the setting. */
export function reclaimTimesOf(snapshot: Snapshot, unsetMs: number): Readonly<Record<NodeKind, number>> {
  const { ordinaryMs, ephemeralMs = leaseLengthLimits.ephemeralLeaseMs } =
    snapshot.get<LeaseLengths>(ipamKeys.leaseLengths) ?? {};
  return {
    ordinary: ordinaryMs === undefined ? unsetMs : reclaimAfterOf(ordinaryMs),
    ephemeral: reclaimAfterOf(ephemeralMs),
  };
}

/** Changes the given lengths, and keeps the other one. @throws IPAM_LEASE_LENGTH_INVALID */
export async function setLeaseLengths(store: Store, changes: LeaseLengths): Promise<void> {
  assertLength("ordinary", changes.ordinaryMs, leaseLengthLimits.ordinaryLeaseMinMs);
  assertLength("ephemeral", changes.ephemeralMs, leaseLengthLimits.ephemeralLeaseMinMs);
  const key = ipamKeys.leaseLengths;
  await decide(store, "set the length of node leases", async () => {
    const snapshot = await readTogether(store, [key]);
    const lengths = { ...snapshot.get<LeaseLengths>(key), ...changes };
    return {
      kind: "write",
      txn: transaction([snapshot.unchanged(key)], [putRecord(key, lengths)]),
      answer: () => undefined,
    };
  });
}

function assertLength(kind: NodeKind, lengthMs: number | undefined, minMs: number): void {
  const maxMs = leaseLengthLimits.leaseMaxMs;
  if (lengthMs === undefined || (Number.isInteger(lengthMs) && lengthMs >= minMs && lengthMs <= maxMs))
    return;
  throw new FabricError(
    "IPAM_LEASE_LENGTH_INVALID",
    `set the lease of ${kind} nodes: the length is too ${lengthMs > maxMs ? "long" : "short"}`,
    {
      fix: `choose a length from ${formatDuration(minMs)} to ${formatDuration(maxMs)}`,
      details: { lengthMs, minMs, maxMs },
    },
  );
}
