/**
 * The time at which the status of a check changed. The server that writes a new status adds it, so it covers checks of
 * agents and of external programs, and does not depend on the clocks of nodes.
 *
 * Always holds: the time alone never causes a write.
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

/** The value of a node's liveness key. */
export interface LiveRecord {
  /** Time since which the node is alive. */
  readonly sinceMs: number | undefined;
  /** The pulse of the server that holds the key (servers/server-pulse.ts). */
  readonly pulse: string | undefined;
}

export function encodeLive({ sinceMs, pulse }: LiveRecord): Uint8Array {
  const since = sinceMs === undefined ? "" : String(Math.floor(sinceMs));
  return Buffer.from(pulse === undefined ? since : `${since} ${pulse}`);
}

export function decodeLive(value: Uint8Array): LiveRecord {
  const [since = "", pulse] = Buffer.from(value).toString().split(" ");
  return { sinceMs: /^\d{1,15}$/.test(since) ? Number(since) : undefined, pulse };
}
