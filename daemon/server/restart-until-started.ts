/**
 * Keeps a server running on a store that can be restored to an earlier state underneath it (store/core/rollback.ts).
 * The server that detects a rollback stops, and a new one starts in the same process. All authoritative state is in the
 * store, so for agents this is a restart of a few seconds.
 */
import { pause, systemClock } from "../../base/clock/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import type { Log } from "../process/log.ts";

const retryMs = 1000;
const rolledBack =
  "the store was restored to an earlier state; the server restarts and recovers the address plan";

export interface Running {
  stop(): Promise<void>;
}

/**
 * Later starts are retried until they succeed. Only a member of etcd that can never run again ends the attempts, and
 * `failure` then has its error. @throws errors of the first start
 */
export async function restartUntilStarted<T extends Running>(
  start: (onRolledBack: (reason?: string) => void) => Promise<T>,
  log: Log,
): Promise<T & { readonly failure: Promise<unknown> }> {
  const ending = new AbortController();
  const failure = Promise.withResolvers<unknown>();
  const again = async (before: Running, reason: string): Promise<Running> => {
    log.warn({}, reason);
    await before.stop();
    while (!ending.signal.aborted) {
      try {
        return await start(onRolledBack);
      } catch (error) {
        if (isFabricError(error, "ETCD_MEMBER_STATE")) {
          failure.resolve(error);
          break;
        }
        log.error({ error }, "restart the server; retrying");
        await pause(systemClock, retryMs, ending.signal);
      }
    }
    return { stop: async () => undefined };
  };
  const onRolledBack = (reason = rolledBack) => {
    running = running.then((before) => again(before, reason));
  };
  const first = start(onRolledBack);
  let running: Promise<Running> = first;
  return {
    ...(await first),
    failure: failure.promise,
    stop: async () => {
      ending.abort();
      await (await running).stop();
    },
  };
}
