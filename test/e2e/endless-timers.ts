/**
 * Loaded with `node --import`: timers of two seconds or more take a day. A process that waits for a grace period, or
 * that a forgotten timer keeps alive, then does not end. A test sees that without measuring time.
 */
import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers/promises";

const stretched = (delayMs = 0) => (delayMs < 2000 ? delayMs : 24 * 3600_000);

globalThis.setTimeout = new Proxy(setTimeout, {
  apply: (set, _, [callback, delayMs, ...rest]) => set(callback, stretched(delayMs), ...rest),
});
const sleep = timers.setTimeout;
timers.setTimeout = (delayMs, value, options) => sleep(stretched(delayMs), value, options);
syncBuiltinESMExports();
