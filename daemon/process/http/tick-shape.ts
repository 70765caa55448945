/**
 * Keeps `process.nextTick` fast, which Node's sockets and streams call several times per request.
 *
 * Each call creates an object. V8 drops the hidden class of these objects in a full garbage collection at which none is
 * alive, as in an idle process. It then sees a second class at the same place, and never optimizes that place again: a call
 * takes 640 ns instead of 100, or 4 % of the time for reading a key. One living object keeps the class.
 */
import { executionAsyncResource } from "node:async_hooks";

const kept = new Set<object>();

/** Call it once, before the process is idle for the first time. */
export function keepTickShape(): void {
  process.nextTick(() => kept.add(executionAsyncResource()));
}
