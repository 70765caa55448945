/**
 * Turns the many revisions of a replacement in etcd into one: events between its first part and its end are held back
 * and published as one batch at the last revision. Pure.
 *
 * Always holds: no revision is published at which the store is partly replaced. A key that was created and deleted in
 * between is left out.
 */
import type { StoreEvent, WatchBatch } from "../../store.ts";

/** Number of past replacements kept, to reject reads that fell into one of them. */
const pastMax = 64;

interface Span {
  readonly from: number;
  readonly to: number;
}

export class TornHistory {
  #from: number | undefined;
  #withheld: StoreEvent[] = [];
  #past: Span[] = [];

  /** True while events are held back. */
  get isOpen(): boolean {
    return this.#from !== undefined;
  }

  /**
   * Returns true when a read at this revision saw a partly replaced store. The history must have reached the revision.
   */
  isTorn(revision: number): boolean {
    if (this.#from !== undefined && revision >= this.#from) return true;
    return this.#past.some(({ from, to }) => from <= revision && revision < to);
  }

  /**
   * Takes all events of one revision and their effect on the marker. Returns the batch to publish, which may have no
   * events, or undefined while events are held back.
   */
  take(batch: WatchBatch, marker: "applying" | "gone" | undefined): WatchBatch | undefined {
    const { revision, events } = batch;
    if (marker === "applying") this.#from ??= revision;
    if (this.#from === undefined) return batch;
    for (const event of events) this.#withheld.push(event);
    if (marker !== "gone") return undefined;
    const combined = { revision, events: merged(this.#withheld) };
    this.endSpan(revision, revision);
    return combined;
  }

  /**
   * Ends a replacement, or a gap in the history, which may have contained one. Reads from `from` on, or from the start of
   * an open replacement, count as torn if they are before `to`.
   */
  endSpan(from: number, to: number): void {
    this.#past = [...this.#past.slice(1 - pastMax), { from: this.#from ?? from, to }];
    this.#from = undefined;
    this.#withheld = [];
  }
}

/**
 * The last event of each key, in the order of these events. Keys that were created and deleted in between are left out.
 */
function merged(events: readonly StoreEvent[]): readonly StoreEvent[] {
  const last = new Map<string, StoreEvent>();
  const existedBefore = new Map<string, boolean>();
  for (const event of events) {
    const key = event.kind === "put" ? event.item.key : event.key;
    if (!existedBefore.has(key)) existedBefore.set(key, event.kind === "delete" || !event.created);
    last.delete(key);
    last.set(key, event);
  }
  return [...last].flatMap(([key, event]): StoreEvent[] => {
    if (event.kind === "delete") return existedBefore.get(key) ? [event] : [];
    return [{ ...event, created: !existedBefore.get(key) }];
  });
}
