/**
 * A view of the store's entries below one prefix. There are two:
 *
 * - `peers/<node>` has the private key and the peers of one gateway. Only that node may subscribe to it.
 * - `tenant-names/<tenant>/<time of its creation>/` has the names that a tenant holds (registry/tenancy/name-holder.ts).
 */
import type { Clock } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import {
  follow,
  RevisionWaiters,
  readAll,
  readKeys,
  type Store,
  type StoreItem,
  type WatchBatch,
} from "../../../store/index.ts";
import type { ViewFeed, ViewSink } from "./view-source.ts";

/** @param lastItem the item that every change writes; without it, a barrier does not wait for this view */
export async function openPrefixView(
  store: Store,
  clock: Clock,
  prefix: string,
  sink: ViewSink,
  lastItem?: string,
): Promise<ViewFeed> {
  const ending = new AbortController();
  const waiters = new RevisionWaiters();
  const entryOf = ({ key, value }: StoreItem) =>
    [key.slice(prefix.length), Buffer.from(value).toString()] as const;
  let applied = 0;
  const reach = (revision: number) => {
    applied = revision;
    waiters.reached(revision);
    return revision;
  };
  const load = async () => {
    const { items, first } = await readAll(store, [prefix]);
    sink.load(first, new Map(items.map(entryOf)));
    return reach(first);
  };
  const apply = ({ revision, events }: WatchBatch) => {
    const puts = events.flatMap((event) => (event.kind === "put" ? [entryOf(event.item)] : []));
    const deletes = events.flatMap((event) => (event.kind === "put" ? [] : event.key.slice(prefix.length)));
    sink.change(revision, new Map(puts), deletes);
    reach(revision);
  };
  detach(
    "follow the view of a prefix",
    follow(store, { prefix, clock, signal: ending.signal, load, apply, resumes: true }, await load()),
  );
  return {
    // The requested revision may belong to a key outside of the prefix, which this watch never sees. The view therefore
    // waits for the revision of its own item.
    async caughtUp(_revision, signal) {
      const [own] = lastItem === undefined ? [] : await readKeys(store, [prefix + lastItem]);
      if (own && own.modRevision > applied) await waiters.add(own.modRevision, signal);
    },
    close: () => ending.abort(),
  };
}
