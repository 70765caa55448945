/**
 * Keeps nodes alive whose agents have not yet reconnected to a restarted server. Leases restart with the store, but ten
 * thousand agents need longer to join than one lease lasts. Without this, all nodes would be marked dead and then alive
 * again one by one, each with its services. Nodes that were alive are therefore kept alive for as long as the joins
 * take: for a time that grows with the fabric, and then for as long as many agents keep arriving. A fixed time alone would
 * end in the middle of the joins on a slow machine, which would then also have to mark all those nodes dead and alive.
 *
 * Used only where no other server uses the store: with several servers, agents reach another one within a second.
 */
import { type Clock, pause } from "../../../base/clock/index.ts";
import { livePrefix } from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";
import type { ControlServerLimits } from "../../limits.ts";

export interface ReturningNodesOptions {
  readonly store: Pick<Store, "range" | "keepAlive">;
  readonly clock: Clock;
  readonly limits: Pick<
    ControlServerLimits,
    "liveTtlMs" | "returnPerNodeMs" | "returnRateMin" | "returnMaxMs"
  >;
  readonly signal: AbortSignal;
}

/** Resolves when all nodes are back or the time is over. @throws STORE_UNAVAILABLE, STORE_CLOSED */
export async function keepReturningNodes({
  store,
  clock,
  limits,
  signal,
}: ReturningNodesOptions): Promise<void> {
  const { liveTtlMs, returnPerNodeMs, returnRateMin, returnMaxMs } = limits;
  const before = new Set(await leasesOf(store));
  const startMs = clock.monotonicMs();
  // A lease outlives its last renewal by its TTL, so renewals stop that long before the grace period ends.
  const isWithin = (graceMs: number) => clock.monotonicMs() + liveTtlMs < startMs + graceMs;
  const turnMs = liveTtlMs / 4;
  const returnsPerTurnMin = (returnRateMin * turnMs) / 1000;
  let missingBefore = before.size;
  while (isWithin(returnMaxMs)) {
    const isEarly = isWithin(before.size * returnPerNodeMs);
    if (!isEarly && missingBefore < returnsPerTurnMin) return;
    await pause(clock, turnMs, signal);
    if (signal.aborted) return;
    // The key of a returned node has the lease of its new session.
    const missing = (await leasesOf(store)).filter((lease) => before.has(lease));
    if (missing.length === 0) return;
    const areArriving = missingBefore - missing.length >= returnsPerTurnMin;
    missingBefore = missing.length;
    if (isEarly || areArriving) await Promise.allSettled(missing.map((lease) => store.keepAlive(lease)));
  }
}

async function leasesOf(store: Pick<Store, "range">): Promise<string[]> {
  const { items } = await store.range(livePrefix, { keysOnly: true });
  return items.flatMap(({ lease }) => lease ?? []);
}
