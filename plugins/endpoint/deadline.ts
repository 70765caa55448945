/**
 * Limits the wait for a result. After the deadline the caller gets an error, and the operation continues in the
 * background.
 */

import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { formatDuration } from "../../base/text/index.ts";

/** @throws ENDPOINT_DEADLINE after `deadlineMs`, right after calling `onExpire` */
export function withinDeadline<T>(
  clock: Clock,
  deadlineMs: number,
  what: string,
  work: Promise<T>,
  onExpire: () => void = () => undefined,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = clock.setTimer(deadlineMs, () => {
      onExpire();
      reject(
        new FabricError(
          "ENDPOINT_DEADLINE",
          `${what}: the operation timed out after ${formatDuration(deadlineMs)}; try again later`,
        ),
      );
    });
    work.then(resolve, reject).finally(() => timer.cancel());
  });
}
