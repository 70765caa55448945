/**
 * Limits the wait for a result. After the deadline the caller gets an error, and the operation continues in the
 * background.
 */

import type { Clock } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { formatDuration } from "../../base/text/index.ts";

/** The time counts from when `begins` resolves. @throws ENDPOINT_DEADLINE, right after calling `onExpire` */
export function withinDeadline<T>(
  clock: Clock,
  deadlineMs: number,
  what: string,
  work: Promise<T>,
  { begins, onExpire }: { readonly begins?: Promise<void> | undefined; readonly onExpire?: () => void } = {},
): Promise<T> {
  return new Promise((resolve, reject) => {
    const expire = () => {
      onExpire?.();
      reject(
        new FabricError(
          "ENDPOINT_DEADLINE",
          `${what}: the operation timed out after ${formatDuration(deadlineMs)}; try again later`,
        ),
      );
    };
    const timer = Promise.resolve(begins).then(() => clock.setTimer(deadlineMs, expire));
    work
      .then(resolve)
      .catch(reject)
      .finally(() =>
        detach(
          "cancel a deadline",
          timer.then((set) => set.cancel()),
        ),
      );
  });
}
