/** Tells the API for how long clients may still wait with indexes of the store that a restore has replaced. */
import type { Store } from "../../store/index.ts";
import { followRecovery } from "./recovery.ts";
import type { ServerContext } from "./server-part.ts";

/** Time after the recovery that follows a restore in which `foreignIndexWaitMs` applies. */
const restoredLatelyMs = 600_000;

/**
 * Every restore leads to a recovery, which a node may begin long after the server's start. Agents forward requests only after
 * that recovery, so the returned function is true until `restoredLatelyMs` after its end.
 */
export async function restoredLately(
  store: Store,
  { clock, teardown }: Pick<ServerContext, "clock" | "teardown">,
): Promise<() => boolean> {
  let endMs = Number.NEGATIVE_INFINITY;
  const stop = await followRecovery(store, clock, (recovery) => {
    endMs = recovery ? Number.POSITIVE_INFINITY : Math.min(endMs, clock.monotonicMs() + restoredLatelyMs);
  });
  teardown.add("end of the recovery", stop);
  return () => clock.monotonicMs() < endMs;
}
