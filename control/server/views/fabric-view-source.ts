/**
 * The `fabric` view: the raw store entries that every node needs to reach all others. It watches the whole store
 * instead of a few prefixes, so that two keys of one transaction arrive together and "caught up to revision R" has a
 * meaning. Keys of other modules cost one comparison each.
 */

import type { Clock } from "../../../base/clock/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import { peersPrefix } from "../../../bgp/index.ts";
import { ipamKeys } from "../../../ipam/index.ts";
import {
  clusterPoliciesPrefix,
  networkPoliciesPrefix,
  nodesPrefix,
  publicAddressPrefix,
} from "../../../registry/index.ts";
import { RevisionWaiters, type Store, type StoreItem, type WatchBatch } from "../../../store/index.ts";
import { fabricView } from "../../view-items.ts";
import type { ViewFeed, ViewSink, ViewSource } from "./view-source.ts";

const prefixes: readonly string[] = [
  ipamKeys.networks,
  ipamKeys.blocks,
  ipamKeys.statics,
  nodesPrefix,
  networkPoliciesPrefix,
  clusterPoliciesPrefix,
  peersPrefix,
  publicAddressPrefix,
];
const retryMs = 500;
const pageItems = 1000;
const decoder = new TextDecoder();

export function fabricViewSource(store: Store, clock: Clock): ViewSource {
  return {
    prefix: fabricView,
    async open(_rest: string, sink: ViewSink): Promise<ViewFeed> {
      const ending = new AbortController();
      const waiters = new RevisionWaiters();
      let applied = await load(store, sink);
      const apply = (batch: WatchBatch) => {
        emit(batch, sink);
        applied = batch.revision;
        waiters.reached(applied);
      };
      const follow = async () => {
        while (!ending.signal.aborted) {
          try {
            for await (const batch of store.watch("", applied + 1, ending.signal)) apply(batch);
          } catch (error) {
            if (isFabricError(error, "STORE_COMPACTED")) {
              applied = await load(store, sink).catch(() => applied);
              waiters.reached(applied);
            }
          }
          if (!ending.signal.aborted) await clock.sleep(retryMs, ending.signal).catch(() => undefined);
        }
      };
      void follow();
      return {
        caughtUp: async (revision, signal) =>
          revision > applied ? waiters.add(revision, signal) : undefined,
        close: () => ending.abort(),
      };
    },
  };
}

/** Returns the revision from which the watch continues: that of the first page, as later pages can only be newer. */
async function load(store: Store, sink: ViewSink): Promise<number> {
  const items = new Map<string, string>();
  let first: number | undefined;
  for (const prefix of prefixes) {
    let from: string | undefined;
    do {
      const page = await store.range(prefix, { limit: pageItems, ...(from === undefined ? {} : { from }) });
      first ??= page.revision;
      for (const item of page.items) items.set(item.key, valueText(item));
      const last = page.items.at(-1);
      from = page.more && last ? `${last.key}\0` : undefined;
    } while (from !== undefined);
  }
  sink.load(first ?? 0, items);
  return first ?? 0;
}

function emit(batch: WatchBatch, sink: ViewSink): void {
  const puts = new Map<string, string>();
  const deletes: string[] = [];
  for (const event of batch.events) {
    const key = event.kind === "put" ? event.item.key : event.key;
    if (!prefixes.some((prefix) => key.startsWith(prefix))) continue;
    if (event.kind === "put") puts.set(key, valueText(event.item));
    else deletes.push(key);
  }
  if (puts.size > 0 || deletes.length > 0) sink.change(batch.revision, puts, deletes);
}

function valueText(item: StoreItem): string {
  return decoder.decode(item.value);
}
