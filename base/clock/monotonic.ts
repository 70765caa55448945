/**
 * Time that never goes back and includes suspends. It combines three sources. The steady clock (CLOCK_MONOTONIC)
 * stops during a suspend. The boot clock continues, counts in steps of 10 ms and is read from a file in /proc. The
 * wall clock continues and may jump. The result advances by the larger advance of the first two.
 *
 * Reading the boot clock every time took 28 % of the CPU time of a server with 3000 agents. It is therefore read only
 * after `readEveryMs` of steady time, or at once when the wall clock and the steady clock differ, as after a suspend.
 */
export interface TimeSources {
  readonly steadyMs: () => number;
  readonly bootMs: () => number;
  readonly wallMs: () => number;
}

/** A smaller difference is rounding, not a suspend. */
const suspendThresholdMs = 1000;
const wallThresholdMs = 500;
const readEveryMs = 100;

export function suspendAwareMs({ steadyMs, bootMs, wallMs }: TimeSources): () => number {
  const bootOffsetMs = bootMs() - steadyMs();
  let suspendedMs = 0;
  let readAtMs = Number.NEGATIVE_INFINITY;
  let wallOffsetMs = 0;
  return () => {
    const nowMs = steadyMs();
    const offsetMs = wallMs() - nowMs;
    if (nowMs - readAtMs >= readEveryMs || Math.abs(offsetMs - wallOffsetMs) >= wallThresholdMs) {
      readAtMs = nowMs;
      wallOffsetMs = offsetMs;
      const aheadMs = bootMs() - bootOffsetMs - (nowMs + suspendedMs);
      if (aheadMs > suspendThresholdMs) suspendedMs += aheadMs;
    }
    return nowMs + suspendedMs;
  };
}
