/** Waits for a lock across sessions. A waiter has nothing to lose, so it opens a new session when its own ends, as in a slow restart of its agent. */
import type { ApiClient } from "../../api/index.ts";
import { systemClock as clock, pause } from "../../base/clock/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { isOutage, KeyLock, type KeyLockOptions } from "./key-lock.ts";
import { lockLimits } from "./limits.ts";

/**
 * Returns the held lock; undefined after the timeout, or when the signal aborts.
 * @throws CLI_CONFLICT, and errors of the API, but an outage only at the first request or at the timeout
 */
export async function takeLock(
  client: ApiClient,
  options: KeyLockOptions,
  signal: AbortSignal,
  timeoutMs?: number,
): Promise<KeyLock | undefined> {
  const endMs = clock.monotonicMs() + (timeoutMs ?? Number.POSITIVE_INFINITY);
  const leftMs = () => (timeoutMs === undefined ? undefined : Math.max(0, endMs - clock.monotonicMs()));
  let lock: KeyLock | undefined = await KeyLock.open(client, options);
  for (;;) {
    try {
      lock ??= await KeyLock.open(client, options);
      if (await lock.acquire(signal, leftMs())) return lock;
      if (!lock.isLost) break;
    } catch (error) {
      if (!isOutage(error) || clock.monotonicMs() >= endMs) {
        await releaseLock(lock);
        throw error;
      }
    }
    await releaseLock(lock);
    lock = undefined;
    await pause(clock, lockLimits.retryMs, signal);
    if (signal.aborted) break;
  }
  await releaseLock(lock);
  return undefined;
}

/** Ignores a failure of the API, because the session ends by itself when its TTL has passed. */
export async function releaseLock(lock: KeyLock | undefined): Promise<void> {
  await lock?.close().catch((error: unknown) => {
    if (!isFabricError(error)) throw error;
  });
}
