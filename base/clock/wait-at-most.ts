/** A bounded wait. A plain race with `sleep` leaves its timer running, which delays the exit of the process. */
import type { Clock } from "./clock.ts";

/** Waits until the work has ended or the time has passed. The work continues. @throws what the work throws in time */
export async function waitAtMost(clock: Clock, timeoutMs: number, work: Promise<unknown>): Promise<void> {
  const done = new AbortController();
  try {
    await Promise.race([work, clock.sleep(timeoutMs, done.signal)]);
  } finally {
    done.abort();
  }
}
