/**
 * Recent history and the watches that read it. A watch is a cursor into one shared, bounded history and has no queue of
 * its own. A slow reader therefore costs nothing; one that falls behind the history gets an error. A watch that waits
 * receives the next batch directly, even one that is too large for the history.
 *
 * Always holds: history contains every batch from `floor` to `reached`; a watch gets each matching batch once and in
 * order, or ends with an error. Revisions rise, with gaps where an engine also serves other clients.
 */
import { FabricError } from "../../base/errors/index.ts";
import { partitionPoint } from "../../base/search/index.ts";
import type { Store, StoreEvent, WatchBatch } from "../store.ts";
import { itemBytes, type StoreLimits } from "./limits.ts";
import { RevisionWaiters } from "./revision-waiters.ts";

interface Sleeper {
  readonly prefix: string;
  /** Without a batch, the watch must find out why it cannot continue. */
  wake(batch?: WatchBatch): void;
}

/** Takes the place of a dropped batch, so that its memory is free before the array is shortened. */
const dropped: WatchBatch = { revision: 0, events: [] };

export class WatchHub {
  readonly #limits: StoreLimits;
  readonly #sleepers = new Set<Sleeper>();
  readonly #waiters = new RevisionWaiters();
  /** Batches by rising revision; the first `#head` are already dropped. */
  #history: WatchBatch[] = [];
  #head = 0;
  #events = 0;
  #bytes = 0;
  #floor: number;
  #last: number;
  #reached: number;
  #watchers = 0;
  #ended: FabricError | undefined;
  #lost: FabricError | undefined;
  #successor: Pick<Store, "watch"> | undefined;

  /** `revision` is the last one that exists. In an untouched store, a watch may begin at any revision. */
  constructor(limits: StoreLimits, revision: number, untouched: boolean) {
    this.#limits = limits;
    this.#last = revision;
    this.#reached = revision;
    this.#floor = untouched ? 0 : revision + 1;
  }

  /** Last revision that the history covers. */
  get reached(): number {
    return this.#reached;
  }

  publish(batch: WatchBatch): void {
    this.#history.push(batch);
    this.#last = batch.revision;
    this.#events += batch.events.length;
    this.#bytes += eventBytes(batch.events);
    this.#trim();
    for (const sleeper of this.#sleepers) {
      const matching = below(sleeper.prefix, batch);
      if (matching) sleeper.wake(matching);
    }
    this.advance(batch.revision);
  }

  /** The engine's revision rose without a change to this store. */
  advance(revision: number): void {
    this.#reached = Math.max(this.#reached, revision);
    this.#waiters.reached(this.#reached);
  }

  /** Resolves once the history covers the revision; rejects when the hub is interrupted or closed. */
  async until(revision: number, signal?: AbortSignal): Promise<void> {
    if (revision <= this.#reached) return;
    if (this.#ended ?? this.#lost) throw this.#ended ?? this.#lost;
    await this.#waiters.add(revision, signal);
  }

  /** Returns the last change of this store up to the revision, which must have been reached. */
  lastChange(revision: number): number {
    if (this.#last <= revision) return this.#last;
    const index = this.#indexOf(revision + 1);
    return index > this.#head ? (this.#history[index - 1] as WatchBatch).revision : this.#floor - 1;
  }

  /** Records a gap in the history up to `revision`: watches from before it end with STORE_COMPACTED. */
  reset(revision: number): void {
    this.#history = [];
    this.#head = this.#events = this.#bytes = 0;
    this.#last = Math.max(this.#last, revision);
    this.#floor = this.#last + 1;
    this.#wakeAll();
    this.advance(this.#last);
  }

  /** Ends watches with the error until `resume`. */
  interrupt(error: FabricError): void {
    this.#lost = error;
    this.#waiters.rejectAll(error);
    this.#wakeAll();
  }

  resume(): void {
    this.#lost = undefined;
  }

  /** Ends the history here. A watch that has read all of it continues in the successor. */
  handOver(successor: Pick<Store, "watch">): void {
    this.#successor = successor;
    this.#wakeAll();
  }

  /** Watches end with STORE_CLOSED. */
  close(): void {
    this.#ended = new FabricError("STORE_CLOSED", "watch: the store is closed; open it and read again");
    this.#waiters.rejectAll(this.#ended);
    this.#wakeAll();
  }

  async *watch(
    prefix: string,
    fromRevision: number,
    signal: AbortSignal,
  ): AsyncGenerator<WatchBatch, void, void> {
    if (this.#watchers >= this.#limits.watchersMax) {
      throw new FabricError(
        "STORE_LIMIT",
        `watch "${prefix}": the maximum of ${this.#watchers} watches is reached; close some`,
        { details: { limit: "watchersMax", max: this.#limits.watchersMax } },
      );
    }
    this.#watchers++;
    // One listener for all sleeps, because a busy store ends one at every change.
    let sleeper: Sleeper | undefined;
    const onAbort = () => sleeper?.wake();
    signal.addEventListener("abort", onAbort, { once: true });
    try {
      let next = fromRevision;
      while (!signal.aborted) {
        const batch = this.#first(prefix, next);
        if (batch) {
          next = batch.revision + 1;
          yield batch;
        } else if (this.#successor) {
          return yield* this.#successor.watch(prefix, Math.max(next, this.#last + 1), signal);
        } else {
          // No batch so far concerns this watch, and the first one that does will wake it, so sleeping does not count
          // as lag.
          const { promise, resolve } = Promise.withResolvers<WatchBatch | undefined>();
          next = Math.max(next, this.#last + 1);
          sleeper = this.#sleep(prefix, resolve);
          const woken = await promise;
          if (!woken || woken.revision < next || signal.aborted || this.#ended) continue;
          next = woken.revision + 1;
          yield woken;
        }
      }
    } finally {
      signal.removeEventListener("abort", onAbort);
      this.#watchers--;
    }
  }

  /** Returns the first batch from `revision` on, filtered by the prefix. */
  #first(prefix: string, revision: number): WatchBatch | undefined {
    if (this.#ended) throw this.#ended;
    if (revision < this.#floor) {
      throw new FabricError(
        "STORE_COMPACTED",
        `watch "${prefix}" from revision ${revision}: history starts at ${this.#floor}; read again and watch from the next revision`,
        { details: { fromRevision: revision, floor: this.#floor } },
      );
    }
    for (let index = this.#indexOf(revision); index < this.#history.length; index++) {
      const batch = below(prefix, this.#history[index] as WatchBatch);
      if (batch) return batch;
    }
    if (this.#lost) throw this.#lost;
    return undefined;
  }

  /** Index of the first batch at or after the revision. */
  #indexOf(revision: number): number {
    return partitionPoint(this.#history, (batch) => batch.revision < revision, this.#head);
  }

  #sleep(prefix: string, woken: Sleeper["wake"]): Sleeper {
    const sleeper: Sleeper = {
      prefix,
      wake: (batch) => {
        this.#sleepers.delete(sleeper);
        woken(batch);
      },
    };
    this.#sleepers.add(sleeper);
    return sleeper;
  }

  #wakeAll(): void {
    for (const sleeper of this.#sleepers) sleeper.wake();
  }

  #trim(): void {
    while (this.#events > this.#limits.historyEventsMax || this.#bytes > this.#limits.historyBytesMax) {
      const oldest = this.#history[this.#head] as WatchBatch;
      this.#history[this.#head++] = dropped;
      this.#events -= oldest.events.length;
      this.#bytes -= eventBytes(oldest.events);
      this.#floor = oldest.revision + 1;
    }
    // The dropped front is removed once it is half of the array: amortised O(1) per batch.
    if (this.#head > 0 && this.#head * 2 >= this.#history.length) {
      this.#history = this.#history.slice(this.#head);
      this.#head = 0;
    }
  }
}

/** Returns the part of the batch below the prefix; undefined if it has none. */
function below(prefix: string, batch: WatchBatch): WatchBatch | undefined {
  const matches = (event: StoreEvent) => eventKey(event).startsWith(prefix);
  if (!batch.events.some(matches)) return undefined;
  return batch.events.every(matches) ? batch : { ...batch, events: batch.events.filter(matches) };
}

function eventKey(event: StoreEvent): string {
  return event.kind === "put" ? event.item.key : event.key;
}

export function eventBytes(events: readonly StoreEvent[]): number {
  let bytes = 0;
  for (const event of events) {
    bytes += event.kind === "put" ? itemBytes(event.item.key, event.item.value) : event.key.length;
  }
  return bytes;
}
