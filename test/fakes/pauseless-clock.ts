/**
 * A clock for tests with real sockets and short timeouts. It follows real time, but advances by at most `stepMaxMs` per
 * turn of the event loop. A pause of the process therefore expires nothing: a timeout of 100 ms leaves more than 30
 * turns to a peer in the same process. It does not help against a slow disk, thread or other process.
 *
 * Wall time is real, because TLS checks certificates against it.
 */
import type { Clock } from "../../base/clock/index.ts";
import { ManualClock } from "./manual-clock.ts";

const tickMs = 2;
const stepMaxMs = 3;

/** Captured, so that the clock continues while a test uses fake timers. */
const { setTimeout } = globalThis;
const stepped = new ManualClock();

function tick(previousMs: number): void {
  const nowMs = performance.now();
  void stepped.advance(Math.min(stepMaxMs, nowMs - previousMs)).then(() => {
    setTimeout(tick, tickMs, nowMs).unref();
  });
}
tick(performance.now());

export const pauselessClock: Clock = {
  monotonicMs: () => stepped.monotonicMs(),
  wallMs: () => Date.now(),
  setTimer: (delayMs, callback) => stepped.setTimer(delayMs, callback),
  sleep: (delayMs, signal) => stepped.sleep(delayMs, signal),
};
