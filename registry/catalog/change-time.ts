/**
 * The time at which the status of a check changed. The server that writes a new status adds it, so it covers checks of
 * every release and of external programs, and does not depend on the clocks of nodes.
 *
 * Always holds: the time alone never causes a write. Earlier releases drop it when they write a check, so it is correct
 * or absent.
 */
import type { CheckRecord } from "../model.ts";

/** Returns the record to store in place of `stored`. */
export function withChangeTime(
  check: CheckRecord,
  stored: CheckRecord | undefined,
  nowMs: number,
): CheckRecord {
  const changedAtMs = stored?.status === check.status ? stored.changedAtMs : Math.floor(nowMs);
  return { ...withoutChangeTime(check), ...(changedAtMs !== undefined && { changedAtMs }) };
}

/** Returns the record as its agent knows it. */
export function withoutChangeTime(stored: CheckRecord): CheckRecord {
  const { changedAtMs: _, ...check } = stored;
  return check;
}

/** Returns the value of a node's liveness key: the time since which the node is alive. Earlier releases leave it empty. */
export function encodeLiveSince(sinceMs: number | undefined): Uint8Array {
  return Buffer.from(sinceMs === undefined ? "" : String(Math.floor(sinceMs)));
}

export function decodeLiveSince(value: Uint8Array): number | undefined {
  const text = Buffer.from(value).toString();
  return /^\d{1,15}$/.test(text) ? Number(text) : undefined;
}
