/** Periodic work whose runs never overlap. */
import type { Clock, Timer } from "./clock.ts";
import { nextPassMs } from "./tick.ts";

/**
 * Runs the work `intervalMs` after the call and after the end of each run, until `cancel`. Later runs move to the clock's
 * tick (tick.ts). The work must not throw, except for a lack of file descriptors: even `process.memoryUsage` needs one.
 * Such a run is given up, because the shortage passes, and the process reports it (daemon/process/descriptor-watch.ts).
 */
export function every(intervalMs: number, clock: Clock, work: () => unknown): Timer {
  let isCancelled = false;
  const run = async () => {
    try {
      await work();
    } catch (error) {
      if (!lacksDescriptors(error)) throw error;
    }
    if (!isCancelled) timer = clock.setTimer(nextPassMs(clock, intervalMs), () => void run());
  };
  let timer = clock.setTimer(intervalMs, () => void run());
  return {
    cancel() {
      isCancelled = true;
      timer.cancel();
    },
  };
}

function lacksDescriptors(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const { code } = error as NodeJS.ErrnoException;
  return code === "EMFILE" || code === "ENFILE" || lacksDescriptors(error.cause);
}
