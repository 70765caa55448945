/**
 * Keeps a reducer in step with the store. It loads everything once, then follows the watch. After a lost connection
 * it resumes at the same revision; after STORE_COMPACTED it loads again.
 *
 * There is one watch over the whole store, not one per prefix. The process therefore sees all its own writes, and
 * "applied up to revision R" is well defined. The pages of a load have different revisions. The watch starts after
 * the first page, and changes that a later page already contains are recognised by their revision.
 */
import { Backoff, type Clock } from "../../base/clock/index.ts";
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
  let applied = loaded;
  const backoff = new Backoff(retryMinMs, retryMaxMs);
  while (!signal.aborted) {
    try {
      await store.range(livePrefix, { limit: 1, keysOnly: true });
      target.following(true);
      for await (const batch of store.watch("", applied + 1, signal)) {
        target.apply(batch);
        applied = batch.revision;
        backoff.reset();
      }
      if (signal.aborted) return;
      target.following(false);
    } catch (error) {
      if (signal.aborted) return;
      if (isFabricError(error, "STORE_COMPACTED")) {
        const reloaded = await loadFrom(store, target).catch(() => undefined);
        if (reloaded !== undefined) {
          applied = reloaded;
          continue;
        }
      }
      target.following(false);
    }
    await clock.sleep(backoff.nextMs() * (0.5 + random() / 2), signal).catch(() => undefined);
  }
}
