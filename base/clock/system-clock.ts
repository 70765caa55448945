/**
 * The host's clocks. Monotonic time includes suspends, which `performance.now()` does not count; address leases must
 * expire meanwhile. See monotonic.ts.
 */
import { uptime } from "node:os";
import { performance } from "node:perf_hooks";
import { setTimeout as sleepFor } from "node:timers/promises";
import { guarded } from "../defects/index.ts";
import type { Clock, Timer } from "./clock.ts";
import { suspendAwareMs } from "./monotonic.ts";
import { delayToTick } from "./tick.ts";

/** Maximum delay of a Node timer. Node prints a warning for a longer or a negative one, and fires it at once. */
const timerMaxMs = 2 ** 31 - 1;

function setTimer(delayMs: number, callback: () => void): Timer {
  let handle: NodeJS.Timeout;
  const arm = (leftMs: number) => {
    const onDue = leftMs > timerMaxMs ? () => arm(leftMs - timerMaxMs) : guarded("run a timer", callback);
    handle = setTimeout(onDue, withinRange(leftMs)).unref();
  };
  arm(delayMs);
  return { cancel: () => clearTimeout(handle) };
}

/** A deadline that has just passed gives a negative delay. */
function withinRange(delayMs: number): number {
  return delayMs > 0 ? Math.min(delayMs, timerMaxMs) : 0;
}

export const systemClock: Clock = {
  monotonicMs: suspendAwareMs({
    steadyMs: () => performance.now(),
    bootMs: () => uptime() * 1000,
    wallMs: () => Date.now(),
  }),
  wallMs: () => Date.now(),
  setTimer,
  sleep: (delayMs, signal) => sleepFor(withinRange(delayMs), undefined, signal ? { signal } : {}),
  untilTickMs: (intervalMs) => delayToTick(intervalMs, performance.now()),
};
