/** Periodic work whose runs never overlap. */
import type { Clock, Timer } from "./clock.ts";
import { nextPassMs } from "./tick.ts";

/**
 * Runs the work `intervalMs` after the call and after the end of each run, until `cancel`. Later runs move to the clock's
 * tick (tick.ts). The work must not throw.
 */
export function every(intervalMs: number, clock: Clock, work: () => unknown): Timer {
  let isCancelled = false;
  const run = async () => {
    await work();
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
