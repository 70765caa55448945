/**
 * Decides when a process returns unused memory: in the first quiet second after its start, and later when it has grown.
 *
 * Shrinking pauses the main thread, for about 50 ms in an idle agent. So it never happens under load or with a large heap, and
 * at most once in `shrinkGapMs`.
 */
import type { Clock, Timer } from "../../../base/clock/index.ts";

export const shrinkLimits = {
  /** A process is quiet if it used at most `quietCpuMsMax` of CPU in this time. */
  quietMs: 1000,
  quietCpuMsMax: 20,
  shrinkGapMs: 10 * 60_000,
  /** Growth since the previous shrinking that is worth a pause. */
  growthBytesMin: 2 * 2 ** 20,
  /** The pause grows with the heap, and V8 collects a larger heap in small steps by itself. */
  heapBytesMax: 64 * 2 ** 20,
} as const;

export interface ShrinkableProcess {
  /** CPU time of all threads so far. */
  cpuMs(): number;
  memory(): { readonly rss: number; readonly heapUsed: number };
  shrink(): void;
}

export function shrinkWhenIdle(process: ShrinkableProcess, clock: Clock): Timer {
  const { quietMs, quietCpuMsMax, shrinkGapMs, growthBytesMin, heapBytesMax } = shrinkLimits;
  let shrunkToBytes = 0;
  let timer = awaitQuiet();

  function awaitQuiet(): Timer {
    const fromMs = process.cpuMs();
    return clock.setTimer(quietMs, () => {
      timer = process.cpuMs() - fromMs > quietCpuMsMax ? awaitQuiet() : shrinkAndPause();
    });
  }

  function shrinkAndPause(): Timer {
    const { rss, heapUsed } = process.memory();
    if (rss >= shrunkToBytes + growthBytesMin && heapUsed <= heapBytesMax) {
      process.shrink();
      shrunkToBytes = process.memory().rss;
    }
    return clock.setTimer(shrinkGapMs, () => {
      timer = awaitQuiet();
    });
  }

  return { cancel: () => timer.cancel() };
}
