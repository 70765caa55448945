/**
 * The tick that the periodic work of a process shares. Waking a thread costs more
 * than most passes do, so passes that are due at about the same time run together.
 *
 * Always holds: a delay is at most a fifth shorter than its interval, and at most 15 ms per second longer. The phase is that of
 * the process, so the machines of a fabric do not act at the same moment.
 */
import type { Clock } from "./clock.ts";

/** A tick is a little longer than a second. A limit of 6 s has then passed after six ticks, and does not wait for a seventh. */
const stretch = 1.01;
/** Rarer work is not worth a change of its interval. */
const intervalMaxMs = 10_000;
/** Node's timers count whole milliseconds, and can fire a moment before the tick. */
const timerErrorMs = 1.5;

/** Returns the delay of the next pass. Only multiples of half a second move, and they reach the tick within six passes. */
export function delayToTick(intervalMs: number, nowMs: number): number {
  if (intervalMs % 500 !== 0 || intervalMs > intervalMaxMs) return intervalMs;
  const stepMs = (intervalMs % 1000 === 0 ? 1000 : 500) * stretch;
  const lateMs = ((nowMs + timerErrorMs) % stepMs) - timerErrorMs;
  return Math.round(intervalMs * stretch - Math.min(lateMs, intervalMs / 5));
}

/** Returns the delay of the next pass of periodic work on this clock. */
export function nextPassMs(clock: Clock, intervalMs: number): number {
  return clock.untilTickMs?.(intervalMs) ?? intervalMs;
}
