/** A bounded wait. A plain race with `sleep` leaves its timer running, which delays the exit of the process. */
import type { Clock } from "./clock.ts";

/** Returns the result of the work, or undefined after the time. The work continues. @throws what the work throws in time */
export async function waitAtMost<T>(
  clock: Clock,
  timeoutMs: number,
  work: Promise<T>,
): Promise<T | undefined> {
  const done = new AbortController();
  try {
    return await Promise.race([work, clock.sleep(timeoutMs, done.signal).then(() => undefined)]);
  } finally {
    done.abort();
  }
}

/** The same for periodic work. The wait does not keep the process alive, and saves the two errors that an abort creates. */
export function waitInBackground<T>(
  clock: Clock,
  timeoutMs: number,
  work: Promise<T>,
): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = clock.setTimer(timeoutMs, () => resolve(undefined));
    work
      .finally(() => timer.cancel())
      .then(resolve)
      .catch(reject);
  });
}
