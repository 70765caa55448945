/** Writes of the registry: one after another for each key, with a limit. */
import { FabricError } from "../base/errors/index.ts";
import { KeyedQueue } from "../base/queue/index.ts";

/** Queued writes. */
export const writesQueuedMax = 20_000;

/** A task above the limit causes REGISTRY_LIMIT. */
export function writeQueue(): KeyedQueue {
  return new KeyedQueue({
    tasksMax: writesQueuedMax,
    full: (key, max) =>
      new FabricError("REGISTRY_LIMIT", `write ${key}: ${max} writes are in progress; retry later`, {
        details: { limit: "writesQueuedMax", max },
      }),
  });
}
