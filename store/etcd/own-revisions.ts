/**
 * Converts etcd's revisions, which count the writes of all its clients, into those of this store. The last change of the
 * store up to a revision is known once the watch has reached that revision.
 *
 * When only other clients write to etcd, the watch has nothing to deliver. A write to a key of this store (the fence) then
 * shows its progress. A probe accepts a progress report instead: two idle stores in one etcd would otherwise answer each
 * other's fences forever.
 */
import { create } from "@bufbuild/protobuf";
import type { Clock } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { restoring } from "../core/replacement.ts";
import type { WatchHub } from "../core/watch-hub.ts";
import { unavailable } from "./call-failure.ts";
import { calls } from "./calls.ts";
import type { Cluster } from "./cluster.ts";
import type { Keyspace } from "./keyspace.ts";
import type { EtcdLimits } from "./limits.ts";
import { PutRequestSchema } from "./proto/gen/etcd_pb.ts";
import type { WatchFeed } from "./watch-feed.ts";

export interface OwnRevisionsOptions {
  readonly cluster: Cluster;
  readonly space: Keyspace;
  readonly hub: WatchHub;
  readonly feed: WatchFeed;
  readonly clock: Clock;
  readonly limits: EtcdLimits;
}

export class OwnRevisions {
  readonly #options: OwnRevisionsOptions;
  #isFencing = false;

  constructor(options: OwnRevisionsOptions) {
    this.#options = options;
  }

  /** Returns this store's last change up to etcd's revision. @throws STORE_UNAVAILABLE, STORE_CLOSED */
  async own(revision: number, action: string): Promise<number> {
    const { hub, limits } = this.#options;
    if (revision > hub.reached)
      await this.#wait(revision, action, limits.fenceAfterMs, (signal) => hub.until(revision, signal));
    return hub.lastChange(revision);
  }

  /** Like `own`, but may miss a change, because a progress report of an old etcd can overtake events (watch-feed.ts). */
  async probed(revision: number, action: string): Promise<number> {
    const { hub, feed, limits } = this.#options;
    if (revision > hub.reached) {
      // A newer etcd ignores the request for a report in some states, so the fence remains as a last resort.
      await this.#wait(revision, action, limits.suspectAfterMs / 2, (signal) =>
        Promise.race([hub.until(revision, signal), feed.reported(revision, signal)]),
      );
    } else feed.confirm();
    return hub.lastChange(Math.min(revision, hub.reached));
  }

  async #wait(
    revision: number,
    action: string,
    fenceAfterMs: number,
    until: (signal: AbortSignal) => Promise<void>,
  ): Promise<void> {
    const { feed, clock, limits } = this.#options;
    const over = new AbortController();
    const late = () =>
      feed.isTorn(revision)
        ? restoring(action)
        : unavailable(action, `the watch did not reach revision ${revision} in time`);
    const timers = [
      clock.setTimer(fenceAfterMs, () => detach("confirm a revision of etcd", this.#fence())),
      clock.setTimer(limits.suspectAfterMs, () => feed.suspect()),
      clock.setTimer(limits.requestTimeoutMs, () => over.abort(late())),
    ];
    try {
      await until(over.signal);
    } finally {
      for (const timer of timers) timer.cancel();
      // The default reason would cost a stack trace.
      over.abort(null);
    }
  }

  /** The watch shows whether the write succeeded. */
  async #fence(): Promise<void> {
    if (this.#isFencing) return;
    this.#isFencing = true;
    const { cluster, space } = this.#options;
    const put = create(PutRequestSchema, { key: space.fenceKey });
    await cluster.call(calls.put, put, { action: "fence", repeatable: true }).catch(() => undefined);
    this.#isFencing = false;
  }
}
