/**
 * Keeps a follower in step with the keys below a prefix, through lost connections and compacted history.
 *
 * Always holds: the revision advances only after `load` or `apply` has succeeded, and one call of these runs at a time.
 * A failed `apply` may have done half of its work, so a load follows it. No change is therefore lost.
 *
 * A load that keeps failing appears in the status.
 *
 * Cost: one watch. After a failure, the load starts at once, and the next watch after `retryMs`.
 */
import { Attempts, type Clock, pause } from "../base/clock/index.ts";
import { isDefect } from "../base/defects/index.ts";
import { isFabricError } from "../base/errors/index.ts";
import type { Store, StoreItem, WatchBatch } from "./store.ts";

export interface Follower {
  readonly prefix: string;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Reads the whole state, and returns the revision after which the watch continues: that of its first read. */
  load(): Promise<number>;
  apply(batch: WatchBatch): void | Promise<void>;
  /** For a state that is expensive to load: a broken watch continues at its revision, if the history still has it. */
  readonly resumes?: boolean;
  /** Pause after a failure. Default: 500. */
  readonly retryMs?: number;
  /** Called when the follower is behind, and a load has failed. Must not throw. */
  onLoadFailure?(error: unknown): void;
}

/**
 * Runs until the signal aborts or the store is closed, and never rejects. A caller that must not start without the state
 * calls `load` itself, and passes the result as `loaded`.
 */
export async function follow(store: Store, follower: Follower, loaded?: number): Promise<void> {
  const { prefix, clock, signal, resumes = false, retryMs = 500 } = follower;
  /** Undefined while the follower needs a load. */
  let revision = loaded;
  let isClosed = false;
  const attempts = new Attempts({ action: `follow ${prefix} in the store`, clock });
  const loadIfNeeded = async () => {
    try {
      if (signal.aborted || revision !== undefined) return;
      revision = await follower.load();
      attempts.reset();
    } catch (error) {
      attempts.failed(error);
      isClosed ||= isFabricError(error, "STORE_CLOSED");
      follower.onLoadFailure?.(error);
    }
  };
  const watch = async (after: number) => {
    try {
      for await (const batch of store.watch(prefix, after + 1, signal)) {
        revision = undefined;
        await follower.apply(batch);
        revision = batch.revision;
      }
    } catch (error) {
      isClosed ||= isFabricError(error, "STORE_CLOSED");
      if (isDefect(error)) attempts.failed(error);
      if (!resumes || isFabricError(error, "STORE_COMPACTED")) revision = undefined;
      await loadIfNeeded();
    }
  };
  while (!signal.aborted) {
    if (revision === undefined) await loadIfNeeded();
    if (revision !== undefined) await watch(revision);
    if (isClosed) break;
    await pause(clock, retryMs, signal);
  }
  attempts.reset();
}

/** Returns the handlers of a follower that ignores deletions. `take` gets the items oldest first, and all again at each load. */
export function eachPut(
  store: Store,
  prefix: string,
  take: (item: StoreItem) => void,
): Pick<Follower, "prefix" | "load" | "apply"> {
  return {
    prefix,
    async load() {
      const { items, revision } = await store.range(prefix);
      for (const item of items.toSorted((a, b) => a.modRevision - b.modRevision)) take(item);
      return revision;
    },
    apply({ events }) {
      for (const event of events) if (event.kind === "put") take(event.item);
    },
  };
}
