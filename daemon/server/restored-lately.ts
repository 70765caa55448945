/** Tells the API for how long clients may still wait with indexes of the store that a restore has replaced. */
import { Runner } from "../../base/clock/index.ts";
import { isGathering } from "../../ipam/index.ts";
import type { Store } from "../../store/index.ts";
import type { ServerContext } from "./server-part.ts";

/** Time after the recovery that follows a restore in which `foreignIndexWaitMs` applies. */
const restoredLatelyMs = 600_000;

/**
 * Every restore starts the servers again, and begins a recovery. Agents forward requests only after that recovery, so the
 * returned function is true until `restoredLatelyMs` after its end.
 */
export async function restoredLately(
  store: Store,
  { clock, teardown }: Pick<ServerContext, "clock" | "teardown">,
): Promise<() => boolean> {
  if (!(await isGathering(store))) return () => false;
  let endMs = Number.POSITIVE_INFINITY;
  const runner: Runner = new Runner({
    action: "notice the end of the recovery",
    clock,
    intervalMs: restoredLatelyMs / 10,
    hasOwnStatus: true,
    async pass() {
      if (await isGathering(store)) return;
      endMs = clock.monotonicMs() + restoredLatelyMs;
      void runner.close();
    },
  });
  teardown.add("end of the recovery", () => runner.close());
  runner.request();
  return () => clock.monotonicMs() < endMs;
}
