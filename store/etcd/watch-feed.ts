/**
 * Keeps the watch hub in step with etcd through one watch over the whole prefix. When the watch is lost, it is reopened
 * on another member at the same position.
 *
 * Always holds: every revision reaches the hub once and in order. A watch counts as lost when the stream ends, when the
 * member has no leader, when it stays silent for `silenceMaxMs` despite a progress request, or when a reader suspects
 * it. The hub is notified when no member serves a watch, so that no reader takes old data for current data. It is also
 * notified of a gap, after which readers load the state, when the missing history cannot be had: etcd has compacted it,
 * it exceeds `watchBytesMax`, or two watches in a row were lost before it. The steps of a replacement reach the hub as
 * one revision (restore/).
 *
 * The watch does not ask for fragments. etcd measures a fragment again after each event (`sendFragments`), which takes
 * minutes for a revision with 60,000 events.
 *
 * The watch returns to the member on the server's own machine when the calls have returned there, so that the loss of
 * another machine does not cost the time in which a silent watch is noticed.
 *
 * The reply to a progress request only proves that the member is alive: before 3.4.25 and 3.5.8 it could overtake
 * events (etcd issue 15220). The periodic progress notifications of a watch arrive in order and count.
 */

import { create } from "@bufbuild/protobuf";
import { Backoff, type Clock, type Timer } from "../../base/clock/index.ts";
import { messageOf } from "../../base/errors/index.ts";
import { RevisionWaiters } from "../core/revision-waiters.ts";
import type { WatchHub } from "../core/watch-hub.ts";
import type { StoreEvent } from "../store.ts";
import { classify, OversizedReply, unavailable } from "./call-failure.ts";
import { calls } from "./calls.ts";
import type { Cluster } from "./cluster.ts";
import type { Keyspace } from "./keyspace.ts";
import type { EtcdLimits } from "./limits.ts";
import type { Member } from "./member.ts";
import {
  type Event,
  type KeyValue,
  type WatchRequest,
  WatchRequestSchema,
  type WatchResponse,
} from "./proto/gen/etcd_pb.ts";
import { decodeMarker } from "./restore/restore-record.ts";
import { TornHistory } from "./restore/torn-history.ts";

const deleteEvent = 1;

export interface WatchFeedOptions {
  readonly cluster: Cluster;
  readonly space: Keyspace;
  readonly hub: WatchHub;
  readonly clock: Clock;
  readonly limits: EtcdLimits;
  /** Returns the engine's current revision by a linearizable read while no replacement is in progress. */
  readonly currentRevision: () => Promise<number>;
  /** Called when a replacement's marker was written at that revision; undefined: it was deleted. */
  readonly onMarker: (modRevision: bigint | undefined) => void;
  /** Called when the store's record was written; undefined: it was deleted. */
  readonly onRecord: (record: KeyValue | undefined) => void;
}

export class WatchFeed {
  readonly #options: WatchFeedOptions;
  readonly #running: Promise<void>;
  #next: number;
  #lose: ((why: string) => void) | undefined;
  #requestProgress: (() => void) | undefined;
  #restartSilence: (() => void) | undefined;
  /** Time of the last event or progress report; infinite while a new stream is trusted. */
  #dataAtMs = Number.NEGATIVE_INFINITY;
  readonly #reports = new RevisionWaiters();
  /** True from when the history at `#next` is given up until the hub knows the gap. */
  #hasGap = false;
  /** The value of `#next` at which the previous watch was lost. */
  #lostAt: number | undefined;
  #closed = false;
  readonly #torn = new TornHistory();

  constructor(options: WatchFeedOptions, from: number) {
    this.#options = options;
    this.#next = from;
    this.#running = this.#run();
  }

  /**
   * Reports that the current stream should have delivered events long ago. The next stream, and any that must catch up,
   * is trusted until it has sent something, so that a slow one gets its time.
   */
  suspect(): void {
    const { clock, limits } = this.#options;
    if (this.#torn.isOpen || clock.monotonicMs() - this.#dataAtMs < limits.suspectAfterMs) return;
    this.#dataAtMs = Number.POSITIVE_INFINITY;
    this.#lose?.("a read returned changes that the watch missed");
  }

  /** Reports that a read has found nothing that the watch lacks, which spares the next request for a progress report. */
  confirm(): void {
    this.#restartSilence?.();
  }

  /** Sends a progress request. Resolves when the watch's member reports the revision; possibly never. */
  reported(revision: number, signal: AbortSignal): Promise<void> {
    this.#requestProgress?.();
    return this.#reports.add(revision, signal);
  }

  /** Returns true when a read at this revision, which the hub has reached, fell into a replacement. */
  isTorn(revision: number): boolean {
    return this.#torn.isTorn(revision);
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#lose?.("the store is closed");
    await this.#running;
  }

  async #run(): Promise<void> {
    const { cluster, hub, clock, limits } = this.#options;
    const backoff = new Backoff(limits.retryMinMs, limits.retryMaxMs);
    let connectMs: number = limits.connectTimeoutMs;
    while (!this.#closed) {
      let why = "";
      for (const member of cluster.inOrder()) {
        if (this.#closed) return;
        const { served, reason } = this.#hasGap
          ? await this.#skipGap()
          : await this.#follow(member, connectMs);
        if (served) {
          why = "";
          backoff.reset();
          connectMs = limits.connectTimeoutMs;
          if (!this.#closed) await clock.sleep(limits.retryMinMs);
          break;
        }
        why = reason;
        // The search for the current revision has tried every member.
        if (this.#hasGap) break;
      }
      if (why === "" || this.#closed) continue;
      hub.interrupt(unavailable("watch the store", `no member serves a watch (${why})`));
      await clock.sleep(backoff.nextMs());
      connectMs = Math.min(connectMs * 2, limits.requestTimeoutMs / 2);
    }
  }

  /** Follows one stream until it is lost. `served`: etcd accepted the watch. */
  async #follow(member: Member, connectMs: number): Promise<{ served: boolean; reason: string }> {
    const { cluster, space, hub, clock, limits } = this.#options;
    let served = false;
    let isReturning = false;
    let wasBehind = false;
    const from = this.#next;
    try {
      await cluster.admit(member, connectMs);
      const metadata = await cluster.metadata(member, connectMs);
      const reason = await new Promise<string>((resolve) => {
        let silence: Timer;
        let isLost = false;
        const lose = (why: string) => {
          isLost = true;
          silence.cancel();
          stream.cancel();
          resolve(why);
        };
        const returnHome = () => {
          if (isLost || member === cluster.members[0] || !cluster.home) return;
          isReturning = true;
          lose("the calls have returned to the own member");
        };
        const requestProgress = () =>
          stream.write(create(WatchRequestSchema, { requestUnion: { case: "progressRequest", value: {} } }));
        const listen = (stage: "quiet" | "probed") => {
          const delayMs =
            stage === "quiet" ? limits.silenceProbeMs : limits.silenceMaxMs - limits.silenceProbeMs;
          silence = clock.setTimer(delayMs, () => {
            if (stage === "probed")
              return lose(`${member.address} sent nothing for ${limits.silenceMaxMs} ms`);
            requestProgress();
            listen("probed");
          });
        };
        const stream = member.stream({ ...calls.watch, replyBytesMax: limits.watchBytesMax }, metadata, {
          reply: (response) => {
            silence.cancel();
            listen("quiet");
            if (response.canceled) {
              this.#hasGap = response.compactRevision > 0n;
              // An expired token is reported here, with a text that differs between versions.
              if (!this.#hasGap) cluster.forgetToken();
              lose(response.cancelReason || "etcd canceled it");
            } else if (response.created) {
              served = true;
              wasBehind = Number(response.header?.revision) >= from;
              if (wasBehind) this.#dataAtMs = Number.POSITIVE_INFINITY;
              this.#requestProgress = requestProgress;
              this.#restartSilence = () => {
                returnHome();
                // The answer of another member says nothing about this stream.
                if (isLost || !member.admitted || cluster.inOrder()[0] !== member) return;
                silence.cancel();
                listen("quiet");
              };
              hub.resume();
            } else {
              this.#take(response);
              returnHome();
            }
          },
          ended: (failure) => {
            this.#hasGap = failure instanceof OversizedReply;
            if (failure && classify(failure, "watch").kind === "token") cluster.forgetToken();
            lose(failure?.details ?? `${member.address} ended it`);
          },
        });
        listen("quiet");
        this.#lose = lose;
        stream.write(this.#request(space));
        if (this.#closed) lose("the store is closed");
      });
      if (this.#hasGap) return { served: true, reason };
      if (this.#closed || isReturning) return { served, reason };
      cluster.failed(member);
      if (served) {
        // A third request for the same events would only add to the work that etcd has not finished.
        this.#hasGap = wasBehind && this.#next === from && this.#lostAt === from;
        this.#lostAt = this.#next;
      }
      return { served, reason };
    } catch (error) {
      cluster.failed(member);
      return { served, reason: messageOf(error) };
    } finally {
      this.#lose = undefined;
      this.#requestProgress = undefined;
      this.#restartSilence = undefined;
    }
  }

  #request(space: Keyspace): WatchRequest {
    const value = {
      ...space.all(),
      startRevision: BigInt(this.#next),
      progressNotify: true,
    };
    return create(WatchRequestSchema, { requestUnion: { case: "createRequest", value } });
  }

  /** One response has up to 1,000 whole revisions. */
  #take({ events, watchId, header }: WatchResponse): void {
    this.#dataAtMs = this.#options.clock.monotonicMs();
    if (watchId < 0n) this.#reports.reached(Number(header?.revision));
    for (let start = 0; start < events.length;) {
      const revision = events[start]?.kv?.modRevision;
      let end = start;
      while (end < events.length && events[end]?.kv?.modRevision === revision) end++;
      this.#publish(Number(revision), events.slice(start, end));
      start = end;
    }
    // The progress of this watch; replies to progress requests have the id -1.
    if (events.length === 0 && watchId >= 0n && header) this.#publish(Number(header.revision), []);
  }

  #publish(revision: number, wire: readonly Event[]): void {
    const { cluster, space, hub, onRecord } = this.#options;
    if (revision < this.#next) return;
    cluster.reached(revision);
    const record = lastOf(wire, space.storeKey);
    if (record) onRecord(record.type === deleteEvent ? undefined : record.kv);
    const events = wire.flatMap((event) => storeEvent(space, event, revision));
    this.#next = revision + 1;
    const batch = this.#torn.take({ revision, events }, this.#markerIn(wire));
    if (!batch) return;
    if (batch.events.length > 0) hub.publish(batch);
    else hub.advance(revision);
  }

  #markerIn(wire: readonly Event[]): "applying" | "gone" | undefined {
    const { space, onMarker } = this.#options;
    const event = lastOf(wire, space.restoreKey);
    if (!event?.kv) return undefined;
    const isGone = event.type === deleteEvent;
    onMarker(isGone ? undefined : event.kv.modRevision);
    if (isGone) return "gone";
    return decodeMarker(event.kv.value).phase === "applying" ? "applying" : undefined;
  }

  /** Continues at the current revision. The events before it are lost for the readers, too. */
  async #skipGap(): Promise<{ served: boolean; reason: string }> {
    const { hub, currentRevision } = this.#options;
    try {
      const revision = await currentRevision();
      this.#hasGap = false;
      if (revision >= this.#next) {
        this.#torn.endSpan(this.#next, revision);
        hub.reset(revision);
        this.#next = revision + 1;
      }
      return { served: true, reason: "" };
    } catch (error) {
      return { served: false, reason: messageOf(error) };
    }
  }
}

function lastOf(wire: readonly Event[], key: Uint8Array): Event | undefined {
  return wire.findLast(({ kv }) => kv && Buffer.compare(kv.key, key) === 0);
}

function storeEvent(space: Keyspace, { type, kv }: Event, revision: number): StoreEvent[] {
  if (!kv) return [];
  const key = space.decode(kv.key);
  if (key === undefined) return [];
  if (type === deleteEvent) return [{ kind: "delete", key, modRevision: revision }];
  return [{ kind: "put", item: space.item(kv), created: kv.createRevision === kv.modRevision }];
}
