/**
 * Spreads the work for thousands of readers over turns of the event loop, so that other requests, DNS queries and
 * heartbeats are served in between. A step is everything that its caller does until it next waits for I/O or a turn.
 *
 * Steps of one group run in order, and groups alternate: a thousand readers of one service delay the reader of another
 * by one step. The queue belongs to the process, as the event loop does. A request has at most one step in it, so the
 * limits on connections and calls bound its length.
 */
import { setImmediate } from "node:timers/promises";
import { detach } from "../../base/defects/index.ts";
import { fanoutLimits } from "./limits.ts";

/** No group is empty. The first one is next. */
const groups = new Map<unknown, (() => void)[]>();
let isRunning = false;
/** Steps that skipped the queue in this turn of the event loop. */
let skipped: { count: number; readonly endMs: number } | undefined;

/** Resolves when the caller may take its next step. */
export function turn(group: unknown): Promise<void> {
  return new Promise((resolve) => {
    const steps = groups.get(group);
    if (steps) steps.push(resolve);
    else groups.set(group, [resolve]);
    if (!isRunning) detach("give readers their turns", run());
  });
}

/**
 * Whether a short step may run at once. Queueing doubles the time to reach a thousand watchers of a key, because the
 * next queries of the first ones are read in between.
 */
export function maySkipQueue(): boolean {
  if (!skipped) {
    skipped = { count: 0, endMs: performance.now() + fanoutLimits.keyTurnMs };
    detach(
      "give readers their turns",
      setImmediate().then(() => {
        skipped = undefined;
      }),
    );
  }
  return ++skipped.count <= fanoutLimits.turnStepsMax && performance.now() < skipped.endMs;
}

async function run(): Promise<void> {
  isRunning = true;
  while (groups.size > 0) {
    await setImmediate();
    const endMs = performance.now() + fanoutLimits.turnMs;
    let taken = 0;
    for (const [group, steps] of groups) {
      steps.shift()?.();
      groups.delete(group);
      if (steps.length > 0) groups.set(group, steps);
      // A tick runs after all pending promise reactions, so the step is over by then.
      await new Promise((resolve) => process.nextTick(resolve));
      if (++taken >= fanoutLimits.turnStepsMax || performance.now() >= endMs) break;
    }
  }
  isRunning = false;
}
