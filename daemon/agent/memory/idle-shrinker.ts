/**
 * Decides when a process returns unused memory: in the first quiet moment after its start, and later when it has grown. Even an
 * idle agent grows by 10 MB within minutes, because its periodic work makes V8 enlarge the young generation.
 *
 * Shrinking the heap pauses the main thread, for about 0.1 s in an idle agent. So it never happens under load or with a large
 * heap, and at most once in `shrinkGapMs`. Once per minute, it would still take a third of an idle agent's CPU time, so the small
 * growth of an idle process waits for `idleGapMs`.
 *
 * A process that cannot shrink still returns the free pages of malloc, which needs no collection. One short peak otherwise
 * stays for ever: glibc keeps all free pages that lie below one in use.
 */
import { type Clock, every, type Timer } from "../../../base/clock/index.ts";

export const shrinkLimits = {
  /** A process is quiet if it used at most `quietCpuMsMax` of CPU in this time. */
  quietMs: 2000,
  quietCpuMsMax: 40,
  shrinkGapMs: 60_000,
  /** Shrinking also drops optimized code. So it waits for `calmMs` after the process has used more than this CPU in `quietMs`. */
  loadCpuMsMin: 200,
  calmMs: 30_000,
  /** Growth since the previous shrinking that is worth a pause. The smallest young generation alone takes 2 MB again. */
  growthBytesMin: 3 * 2 ** 20,
  /** Growth that is more than an idle process has. */
  burstBytesMin: 8 * 2 ** 20,
  idleGapMs: 15 * 60_000,
  /** Time between two returns of the free pages of malloc, also under load. */
  trimGapMs: 60_000,
  /** The pause grows with the heap, and V8 collects a larger heap in small steps by itself. */
  heapBytesMax: 40 * 2 ** 20,
} as const;

export interface ShrinkableProcess {
  /** CPU time of all threads so far. */
  cpuMs(): number;
  memory(): { readonly rss: number; readonly heapUsed: number };
  shrink(): void;
  /** Returns only the free pages of malloc. */
  trim(): void;
}

export function shrinkWhenIdle(process: ShrinkableProcess, clock: Clock): Timer {
  const { quietMs, quietCpuMsMax, shrinkGapMs, growthBytesMin, burstBytesMin, idleGapMs, heapBytesMax } =
    shrinkLimits;
  let shrunk = { atMs: Number.NEGATIVE_INFINITY, toBytes: 0 };
  let cpuMs = process.cpuMs();
  let loadedAtMs = Number.NEGATIVE_INFINITY;
  let trimmedAtMs = clock.monotonicMs();
  return every(quietMs, clock, () => {
    const beforeMs = cpuMs;
    cpuMs = process.cpuMs();
    // The start is no load that would return.
    if (cpuMs - beforeMs > shrinkLimits.loadCpuMsMin && shrunk.toBytes > 0) loadedAtMs = clock.monotonicMs();
    if (clock.monotonicMs() >= trimmedAtMs + shrinkLimits.trimGapMs) {
      trimmedAtMs = clock.monotonicMs();
      process.trim();
    }
    if (clock.monotonicMs() < loadedAtMs + shrinkLimits.calmMs) return;
    if (cpuMs - beforeMs > quietCpuMsMax || clock.monotonicMs() < shrunk.atMs + shrinkGapMs) return;
    const { rss, heapUsed } = process.memory();
    const dueBytes = clock.monotonicMs() < shrunk.atMs + idleGapMs ? burstBytesMin : growthBytesMin;
    if (rss < shrunk.toBytes + dueBytes || heapUsed > heapBytesMax) return;
    process.shrink();
    shrunk = { atMs: clock.monotonicMs(), toBytes: process.memory().rss };
  });
}
