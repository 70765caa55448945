/** Periodic work whose runs never overlap. */
import { detach, reportDefect } from "../defects/index.ts";
import type { Clock, Timer } from "./clock.ts";
import { nextPassMs } from "./tick.ts";

const action = "run periodic work";

/**
 * Runs the work `intervalMs` after the call and after the end of each run, until `cancel`. Later runs move to the clock's
 * tick (tick.ts). Work that can fail belongs into a `Runner`; here an error is a defect, and the next run follows as usual.
 * A lack of file descriptors is none: even `process.memoryUsage` needs one, and the process reports the shortage itself
 * (daemon/process/descriptor-watch.ts).
 */
export function every(intervalMs: number, clock: Clock, work: () => unknown): Timer {
  let isCancelled = false;
  const run = async () => {
    try {
      await work();
    } catch (error) {
      if (!lacksDescriptors(error)) reportDefect(action, error);
    }
    if (!isCancelled) timer = clock.setTimer(nextPassMs(clock, intervalMs), start);
  };
  const start = () => detach(action, run());
  let timer = clock.setTimer(intervalMs, start);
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
