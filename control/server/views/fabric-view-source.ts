/**
 * The `fabric` view: the raw store entries that every node needs to reach all others. It watches the whole store
 * instead of a few prefixes, so that two keys of one transaction arrive together and "caught up to revision R" has a
 * meaning. Keys of other modules cost one comparison each.
 *
 * The watch holds back a policy change until it is complete. A load that overlaps one is repeated; after `loadAttemptsMax`
 * attempts it is published anyway, and may then contain part of a change.
 */

import type { Clock } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { tenantsPrefix } from "../../../base/tenancy/index.ts";
import { parseJson } from "../../../base/text/index.ts";
import { bgpPeersPrefix } from "../../../bgp/index.ts";
import { ipamKeys } from "../../../ipam/index.ts";
import {
  clusterPoliciesPrefix,
  committedChangeKey,
  encryptionKey,
  loadPolicyChange,
  type NodeRecord,
  networkPoliciesPrefix,
  nodesPrefix,
  publicAddressPrefix,
  routesKey,
  wireguardPeerKeys,
} from "../../../registry/index.ts";
import {
  follow,
  levelKey,
  type PagedRead,
  RevisionWaiters,
  readAll,
  type Store,
  type StoreItem,
  type WatchBatch,
} from "../../../store/index.ts";
import { fabricView } from "../../view-items.ts";
import { HeldChange, keyOf } from "./held-change.ts";
import type { ViewFeed, ViewSink, ViewSource } from "./view-source.ts";

const prefixes: readonly string[] = [
  ipamKeys.networks,
  ipamKeys.blocks,
  ipamKeys.statics,
  nodesPrefix,
  networkPoliciesPrefix,
  clusterPoliciesPrefix,
  bgpPeersPrefix,
  wireguardPeerKeys.gateways,
  publicAddressPrefix,
  encryptionKey,
  tenantsPrefix,
  routesKey,
  levelKey,
];
/** The entries that a change of policies writes. */
const policyPrefixes = [ipamKeys.networks, networkPoliciesPrefix, clusterPoliciesPrefix, committedChangeKey];
const loadAttemptsMax = 8;
const decoder = new TextDecoder();

export function fabricViewSource(store: Store, clock: Clock): ViewSource {
  return {
    prefix: fabricView,
    async open(_rest: string, sink: ViewSink): Promise<ViewFeed> {
      const ending = new AbortController();
      const waiters = new RevisionWaiters();
      const held = new HeldChange(store, clock);
      let applied = await load(store, sink);
      const apply = (batch: WatchBatch) => {
        emit({ ...batch, events: held.pass(batch.events) }, sink);
        applied = batch.revision;
        waiters.reached(applied);
      };
      const reload = async () => {
        held.reset();
        applied = await load(store, sink);
        waiters.reached(applied);
        return applied;
      };
      detach(
        "follow the fabric's view",
        follow(
          store,
          { prefix: "", clock, signal: ending.signal, load: reload, apply, resumes: true },
          applied,
        ),
      );
      return {
        caughtUp: async (revision, signal) =>
          revision > applied ? waiters.add(revision, signal) : undefined,
        close() {
          ending.abort();
          held.reset();
        },
      };
    },
  };
}

/** Returns the revision from which the watch continues: that of the first page, as later pages can only be newer. */
async function load(store: Store, sink: ViewSink): Promise<number> {
  for (let attempt = 1; ; attempt++) {
    const read = await readAll(store, [...prefixes, committedChangeKey]);
    const items = read.items.filter(({ key }) => key !== committedChangeKey);
    const isCommitted = items.length < read.items.length;
    // The last attempt is used even if the policies are still changing, because otherwise no node would get its routes.
    if (attempt >= loadAttemptsMax || (!isCommitted && (await hasSettledPolicies(store, read)))) {
      sink.load(read.first, new Map(items.map((item) => [item.key, valueText(item)])));
      return read.first;
    }
    if (isCommitted) await (await loadPolicyChange()).finishPolicyChange(store);
  }
}

/** Whether no policy and no network was written between the pages. A second reading shows the deletions. */
async function hasSettledPolicies(store: Store, { items, first, last }: PagedRead): Promise<boolean> {
  if (first === last) return true;
  const before = items.filter(({ key }) => policyPrefixes.some((prefix) => key.startsWith(prefix)));
  const { items: now } = await readAll(store, policyPrefixes, { keysOnly: true });
  return now.length === before.length && now.every(({ modRevision }) => modRevision <= first);
}

function emit(batch: WatchBatch, sink: ViewSink): void {
  const puts = new Map<string, string>();
  const deletes: string[] = [];
  for (const event of batch.events) {
    const key = keyOf(event);
    if (!prefixes.some((prefix) => key.startsWith(prefix))) continue;
    if (event.kind === "put") puts.set(key, valueText(event.item));
    else deletes.push(key);
  }
  if (puts.size > 0 || deletes.length > 0) sink.change(batch.revision, puts, deletes);
}

/** A displaced node appears as outside of the fabric, which agents of every release understand. */
function valueText({ key, value }: StoreItem): string {
  const text = decoder.decode(value);
  if (!key.startsWith(nodesPrefix) || !text.includes("isDisplaced")) return text;
  const { fabric, ...node } = (parseJson(value) ?? {}) as Partial<NodeRecord>;
  return fabric?.isDisplaced ? JSON.stringify(node) : text;
}
