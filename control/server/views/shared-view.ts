/**
 * One view on the server, shared by all subscribers: the content, its digest, and the latest changes.
 *
 * A subscriber is a number: the last change that was sent to it. Its next update contains all changes since then,
 * merged, so a slow subscriber costs nothing and skips intermediate states. A subscriber older than the kept history
 * gets a snapshot. The usual update (one change behind) is encoded once for all.
 *
 * Always holds: the revision never goes back; an update without an effect is not recorded as a change; `digest` is the
 * digest of `items`; the history is consecutive up to `#change`.
 */

import { guarded } from "../../../base/defects/index.ts";
import { addDigest, emptyDigest, itemDigest, subtractDigest } from "../../digest.ts";
import type { ControlServerLimits } from "../../limits.ts";
import { encodeItems, encodeUnchanged, type ViewContent } from "./view-encoding.ts";
import type { ViewSink } from "./view-source.ts";

interface Change {
  readonly number: number;
  readonly revision: number;
  /** Digest of the content after this change. */
  readonly digest: bigint;
  /** Changed items; undefined for a deleted one. */
  readonly items: ReadonlyMap<string, string | undefined>;
}

export interface ViewListener {
  changed(): void;
}

const tell = guarded("send a view", (listener: ViewListener) => listener.changed());

type Parts = readonly Uint8Array[];

export class SharedView implements ViewSink {
  readonly name: string;
  readonly #limits: ControlServerLimits;
  readonly #items = new Map<string, string>();
  readonly #listeners = new Set<ViewListener>();
  #copies: Set<ViewSink> | undefined;
  /** Listeners not yet notified of a change. */
  #round: IterableIterator<ViewListener> | undefined;
  #changedAgain = false;
  #history: Change[] = [];
  #historyItems = 0;
  #change = 0;
  #revision = 0;
  #digest = emptyDigest;
  #base: Pick<Change, "revision" | "digest"> = { revision: 0, digest: emptyDigest };
  #cached: { readonly from: number | undefined; readonly change: number; readonly parts: Parts }[] = [];

  constructor(name: string, limits: ControlServerLimits) {
    this.name = name;
    this.#limits = limits;
  }

  get size(): number {
    return this.#items.size;
  }

  load(revision: number, items: ReadonlyMap<string, string>): void {
    const deletes = [...this.#items.keys()].filter((key) => !items.has(key));
    this.change(revision, items, deletes);
  }

  change(revision: number, puts: ReadonlyMap<string, string>, deletes: readonly string[]): void {
    const changed = new Map<string, string | undefined>();
    for (const key of deletes) if (this.#items.has(key)) changed.set(key, undefined);
    for (const [key, json] of puts) if (this.#items.get(key) !== json) changed.set(key, json);
    if (revision > this.#revision) {
      this.#revision = revision;
      this.#cached = [];
    }
    for (const copy of this.#copies ?? [])
      copy.change(revision, new Map([...puts].filter(([key]) => changed.has(key))), deletes);
    if (changed.size === 0) return;
    for (const [key, json] of changed) this.#set(key, json);
    this.#change += 1;
    this.#cached = [];
    this.#remember({ number: this.#change, revision: this.#revision, digest: this.#digest, items: changed });
    if (this.#round) this.#changedAgain = true;
    else this.#notify(this.#listeners.values());
  }

  /**
   * Notifies the listener after each change, immediately if there are few listeners. Thousands of listeners are
   * notified in slices, so that heartbeats and requests are served in between; changes meanwhile are merged into one
   * notification.
   */
  addListener(listener: ViewListener): void {
    this.#listeners.add(listener);
  }

  removeListener(listener: ViewListener): void {
    this.#listeners.delete(listener);
  }

  /** Loads the content into the sink, also if it was added before, and then passes each change to it at once. */
  addCopy(copy: ViewSink): void {
    this.#copies = (this.#copies ?? new Set()).add(copy);
    copy.load(this.#revision, this.#items);
  }

  removeCopy(copy: ViewSink): void {
    this.#copies?.delete(copy);
  }

  /** Returns the change that matches the agent's content; undefined when it needs a snapshot. */
  locate(revision: number, digest: bigint): number | undefined {
    if (digest === this.#digest) return this.#change;
    const found = this.#history.findLast((change) => change.digest === digest && change.revision <= revision);
    if (found) return found.number;
    return this.#base.digest === digest ? this.#change - this.#history.length : undefined;
  }

  get position(): number {
    return this.#change;
  }

  /** Returns the update that brings a subscriber from `from` to `position`. */
  updateFrom(from: number | undefined): Parts {
    const cached = this.#cached.find((each) => each.from === from);
    if (cached) return cached.parts;
    const parts = this.#encode(from);
    this.#cached.push({ from, change: this.#change, parts });
    if (this.#cached.length > cachedUpdatesMax) this.#cached.shift();
    return parts;
  }

  unchanged(): Parts {
    return encodeUnchanged(this.#content());
  }

  #encode(from: number | undefined): Parts {
    const { viewPartBytes } = this.#limits;
    const behind = from === undefined ? Number.POSITIVE_INFINITY : this.#change - from;
    if (behind > this.#history.length)
      return encodeItems(this.#content(), "snapshot", this.#items, [], viewPartBytes);
    const merged = new Map<string, string | undefined>();
    for (const change of this.#history.slice(this.#history.length - behind)) {
      for (const [key, json] of change.items) merged.set(key, json);
    }
    const puts: [string, string][] = [];
    const deletes: string[] = [];
    for (const [key, json] of merged) {
      if (json === undefined) deletes.push(key);
      else puts.push([key, json]);
    }
    return encodeItems(this.#content(), "delta", puts, deletes, viewPartBytes);
  }

  #notify(round: IterableIterator<ViewListener>): void {
    this.#round = round;
    for (let notified = 0; notified < listenersPerTurn; notified++) {
      const { done, value: listener } = round.next();
      if (done) {
        this.#endRound();
        return;
      }
      tell(listener);
    }
    setImmediate(() => this.#notify(round));
  }

  #endRound(): void {
    this.#round = undefined;
    if (!this.#changedAgain) return;
    this.#changedAgain = false;
    this.#notify(this.#listeners.values());
  }

  #content(): ViewContent {
    return { view: this.name, revision: this.#revision, digest: this.#digest };
  }

  #set(key: string, json: string | undefined): void {
    const old = this.#items.get(key);
    if (old !== undefined) this.#digest = subtractDigest(this.#digest, itemDigest(key, old));
    if (json === undefined) this.#items.delete(key);
    else {
      this.#items.set(key, json);
      this.#digest = addDigest(this.#digest, itemDigest(key, json));
    }
  }

  #remember(change: Change): void {
    this.#history.push(change);
    this.#historyItems += change.items.size;
    const { historyChangesMax, historyItemsMax } = this.#limits;
    while (this.#history.length > historyChangesMax || this.#historyItems > historyItemsMax) {
      const dropped = this.#history.shift();
      if (!dropped) return;
      this.#historyItems -= dropped.items.size;
      this.#base = dropped;
    }
  }
}

/** Number of encoded updates kept until the next change; one change behind, and a snapshot, serve nearly all subscribers. */
const cachedUpdatesMax = 4;
/** Each notification is a write to a connection, about 25 µs. */
const listenersPerTurn = 256;
