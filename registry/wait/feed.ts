/**
 * Keeps a reducer in step with the store. It loads everything once, then follows the watch. After a lost connection
 * it resumes at the same revision; after STORE_COMPACTED, or a batch that it could not apply, it loads again.
 *
 * There is one watch over the whole store, not one per prefix. The process therefore sees all its own writes, and
 * "applied up to revision R" is well defined. The pages of a load have different revisions. The watch starts after
 * the first page, and changes that a later page already contains are recognised by their revision.
 */
import { Attempts, Backoff, type Clock, pause } from "../../base/clock/index.ts";
import { isDefect } from "../../base/defects/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { readAll, type Store, type StoreItem, type WatchBatch } from "../../store/index.ts";
import { aclPrefixes } from "../acl/acl-codec.ts";
import {
  catalogPrefix,
  clusterPoliciesPrefix,
  eventsPrefix,
  historyCutsPrefix,
  historyPrefix,
  historyRulesPrefix,
  kvPrefix,
  kvTtlPrefix,
  livePrefix,
  networkPoliciesPrefix,
  networksPrefix,
  queriesPrefix,
  seatsKey,
  serversPrefix,
  serviceAddressPrefix,
  sessionsPrefix,
  sessionTtlPrefix,
} from "../keys.ts";
import { lockDelaysPrefix } from "../kv/lock-delays.ts";

const loadedPrefixes = [
  catalogPrefix,
  livePrefix,
  serversPrefix,
  seatsKey,
  kvPrefix,
  kvTtlPrefix,
  historyRulesPrefix,
  historyCutsPrefix,
  historyPrefix,
  sessionsPrefix,
  sessionTtlPrefix,
  eventsPrefix,
  queriesPrefix,
  ...aclPrefixes,
  networksPrefix,
  serviceAddressPrefix,
  networkPoliciesPrefix,
  clusterPoliciesPrefix,
  // After the keys, so that no key is loaded as released without the record of its delay.
  lockDelaysPrefix,
];
const retryMinMs = 100;
/** Reads fail until the watch is back, so the delay stays short. */
const retryMaxMs = 1000;

export interface FeedTarget {
  /** Replaces the whole state as of `revision`. Entries may be newer, up to the batches before `until`. */
  load(items: readonly StoreItem[], revision: number, until: number): void;
  apply(batch: WatchBatch): void;
  /** Called when the store responds again, or stops responding. */
  following(following: boolean): void;
}

export async function loadFrom(store: Store, target: FeedTarget): Promise<number> {
  const { items, first, last } = await readAll(store, loadedPrefixes);
  target.load(items, first, last);
  return first;
}

/** Runs until the signal aborts; never rejects. */
export async function follow(
  options: { readonly store: Store; readonly clock: Clock; readonly random: () => number },
  target: FeedTarget,
  loaded: number,
  signal: AbortSignal,
): Promise<void> {
  const { store, clock, random } = options;
  /** Undefined while the target needs a load. A batch that has failed may be applied in part. */
  let applied: number | undefined = loaded;
  const backoff = new Backoff(retryMinMs, retryMaxMs);
  const attempts = new Attempts({ action: "update the registry from the store", clock });
  while (!signal.aborted) {
    try {
      if (applied === undefined) applied = await loadFrom(store, target);
      else await store.range(livePrefix, { limit: 1, keysOnly: true });
      target.following(true);
      attempts.reset();
      for await (const batch of store.watch("", applied + 1, signal)) {
        applied = undefined;
        target.apply(batch);
        applied = batch.revision;
        backoff.reset();
      }
    } catch (error) {
      if (applied !== undefined && isFabricError(error, "STORE_COMPACTED")) {
        applied = undefined;
        continue;
      }
      // The row `store` reports a lost watch.
      if (applied === undefined || isDefect(error)) attempts.failed(error);
    }
    if (signal.aborted) break;
    target.following(false);
    await pause(clock, backoff.nextMs() * (0.5 + random() / 2), signal);
  }
  attempts.reset();
}
