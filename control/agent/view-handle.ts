/**
 * A view for one subscriber. `items` is the live map: it changes in place, right before the listeners run, and never in
 * the middle of a turn of the event loop.
 *
 * `ageMs` is the maximum age of the content: the time since the last contact with the server while the view was in
 * sync, or since the cache was written. A view continues to answer without a server; its reader decides by the age.
 */
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type { ViewUpdate } from "../proto/gen/fabric_pb.ts";
import type { ViewCache } from "./view-cache.ts";
import { ViewMirror } from "./view-mirror.ts";
import { ViewSaver } from "./view-saver.ts";

export interface ViewChange {
  readonly puts: ReadonlyMap<string, unknown>;
  readonly deletes: readonly string[];
}

export interface ViewHandle {
  readonly view: string;
  /** There is content, from the server or from the cache. */
  readonly ready: boolean;
  /** A server has sent or confirmed the content in this process; it is not only cached from an earlier run. */
  readonly confirmed: boolean;
  readonly items: ReadonlyMap<string, unknown>;
  /** Store revision of the last change; 0 before there is content. */
  readonly revision: number;
  ageMs(): number;
  /** Resolves when there is content. @throws CONTROL_VIEW_UNKNOWN, CONTROL_LIMIT, CONTROL_CLOSED, the signal's reason */
  whenReady(signal?: AbortSignal): Promise<void>;
  /** Resolves when a server has sent or confirmed the content. @throws as whenReady */
  whenConfirmed(signal?: AbortSignal): Promise<void>;
  /** Notifies the listener after each change. Returns a function that unsubscribes. */
  onChange(listener: (change: ViewChange) => void): () => void;
  /** Releases the view; no listener is called afterwards. The cache keeps it for the next run. */
  close(): void;
  /** Like `close`, and removes the view from the cache if no other handle is open. */
  forget(): void;
}

export interface MirroredViewOptions {
  readonly cache: ViewCache | undefined;
  /** Maximum delay before a change is written to the cache. */
  readonly saveDelayMs: number;
  readonly onFailure: (action: string, error: unknown) => void;
  /** Called when the last handle closes; `cached` resolves when the cache has saved or removed the view. */
  readonly onUnused: (view: MirroredView, cached: Promise<void> | undefined) => void;
  /** Resolves when the cache has saved or removed an earlier view of this name. */
  readonly restoreAfter: Promise<void> | undefined;
  readonly onRestored: (view: MirroredView) => void;
  /** Returns the time of the last contact with the server. */
  readonly contactAtMs: () => number;
}

interface Waiter {
  readonly isReached: () => boolean;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

export class MirroredView {
  readonly name: string;
  /** Resolves when the cache was read; never rejects. */
  readonly restored: Promise<void>;
  readonly #clock: Clock;
  readonly #options: MirroredViewOptions;
  readonly #mirror = new ViewMirror();
  readonly #saver: ViewSaver | undefined;
  readonly #listeners = new Set<(change: ViewChange) => void>();
  readonly #waiters = new Set<Waiter>();
  #isConfirmed = false;
  #handles = 0;
  #ready = false;
  #isInSync = false;
  #isRefused = false;
  #resync = false;
  #isRestored = false;
  #currentAtMs = Number.NEGATIVE_INFINITY;
  #storeId: string | undefined;

  constructor(name: string, clock: Clock, options: MirroredViewOptions) {
    this.name = name;
    this.#clock = clock;
    this.#options = options;
    const { cache, saveDelayMs: delayMs, onFailure } = options;
    const onUnsaved = (error: unknown) => onFailure(`save view "${name}"`, error);
    this.#saver = cache && new ViewSaver(name, { cache, clock, delayMs, onFailure: onUnsaved });
    this.restored = cache ? this.#restore(cache) : Promise.resolve();
    if (!cache) this.#isRestored = true;
  }

  get isRestored(): boolean {
    return this.#isRestored;
  }

  /** True while the view waits for a server to send or confirm its content. */
  get isBehind(): boolean {
    return !this.#isInSync && !this.#isRefused && this.#handles > 0;
  }

  handle(): ViewHandle {
    this.#handles += 1;
    const mirror = this.#mirror;
    const own = new Set<(change: ViewChange) => void>();
    const isReady = () => this.#ready;
    const isConfirmed = () => this.#isConfirmed;
    let open = true;
    const release = (keepsCache: boolean) => {
      if (!open) return;
      open = false;
      for (const listener of own) this.#listeners.delete(listener);
      this.#handles -= 1;
      if (this.#handles > 0) return;
      this.#options.onUnused(this, keepsCache ? this.#saver?.settled() : this.#saver?.forget());
    };
    return {
      view: this.name,
      items: mirror.items,
      get ready() {
        return isReady();
      },
      get revision() {
        return mirror.revision;
      },
      get confirmed() {
        return isConfirmed();
      },
      ageMs: () => this.#ageMs(),
      whenReady: (signal) => this.#when(isReady, signal),
      whenConfirmed: (signal) => this.#when(isConfirmed, signal),
      onChange: (listener) => {
        const wrapped = (change: ViewChange) => listener(change);
        own.add(wrapped);
        this.#listeners.add(wrapped);
        return () => this.#listeners.delete(wrapped);
      },
      close: () => release(true),
      forget: () => release(false),
    };
  }

  /** Returns the position to resume from; after an update that did not match, it requests a snapshot. */
  resumePosition(): { readonly revision: number; readonly digest: bigint } {
    this.#isRefused = false;
    this.#mirror.forgetStaged();
    const { revision, digest } = this.#mirror;
    const position = { revision, digest: this.#resync ? ~digest & 0xffff_ffff_ffff_ffffn : digest };
    this.#resync = false;
    return position;
  }

  enterStore(storeId: string): void {
    if (this.#storeId !== undefined && this.#storeId !== storeId) this.#mirror.forgetRevision();
    this.#storeId = storeId;
  }

  receive(update: ViewUpdate): "ok" | "diverged" {
    const step = this.#mirror.receive(update);
    if (step.kind === "staged") return "ok";
    if (step.kind === "diverged") {
      this.lost();
      this.#resync = true;
      return "diverged";
    }
    this.#isInSync = true;
    this.#isConfirmed = true;
    const { puts, deletes } = step.delta;
    const savedWallMs = this.#clock.wallMs();
    this.#saver?.save(step.delta, {
      storeId: this.#storeId ?? "",
      revision: this.#mirror.revision,
      savedWallMs,
    });
    this.#becomeReady();
    if (puts.size > 0 || deletes.length > 0) this.#notify([...puts.keys()], deletes);
    return "ok";
  }

  /** Marks the connection as lost: the view ages from this point. */
  lost(): void {
    if (this.#isInSync) this.#currentAtMs = this.#options.contactAtMs();
    this.#isInSync = false;
  }

  /** `isFinal`: the view is not requested again on this connection. */
  refused(error: FabricError, isFinal = true): void {
    this.#isRefused = isFinal;
    for (const waiter of this.#waiters) waiter.reject(error);
    this.#waiters.clear();
  }

  async close(): Promise<void> {
    this.refused(
      new FabricError("CONTROL_CLOSED", `wait for view "${this.name}": the client is closed; open a new one`),
    );
    this.#listeners.clear();
    await this.restored;
    await this.#saver?.settled();
  }

  async #restore(cache: ViewCache): Promise<void> {
    try {
      await this.#options.restoreAfter;
      const cached = await cache.load(this.name);
      if (!cached) return;
      this.#mirror.restore(cached.revision, cached.items);
      this.#storeId = cached.storeId;
      this.#saver?.restored();
      const agoMs = Math.max(0, this.#clock.wallMs() - cached.savedWallMs);
      this.#currentAtMs = this.#clock.monotonicMs() - agoMs;
      this.#becomeReady();
      this.#notify([...this.#mirror.items.keys()], []);
    } catch (error) {
      this.#options.onFailure(`load view "${this.name}"`, error);
    } finally {
      this.#isRestored = true;
      this.#options.onRestored(this);
    }
  }

  #ageMs(): number {
    const currentAtMs = this.#isInSync ? this.#options.contactAtMs() : this.#currentAtMs;
    return Math.max(0, this.#clock.monotonicMs() - currentAtMs);
  }

  #when(isReached: () => boolean, signal?: AbortSignal): Promise<void> {
    if (isReached()) return Promise.resolve();
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(signal.reason);
      const done = () => {
        signal?.removeEventListener("abort", onAbort);
        this.#waiters.delete(waiter);
      };
      const onAbort = () => waiter.reject(signal?.reason);
      const waiter: Waiter = {
        isReached,
        resolve: () => {
          done();
          resolve();
        },
        reject: (error) => {
          done();
          reject(error);
        },
      };
      signal?.addEventListener("abort", onAbort, { once: true });
      this.#waiters.add(waiter);
    });
  }

  #becomeReady(): void {
    this.#ready = true;
    for (const waiter of this.#waiters) if (waiter.isReached()) waiter.resolve();
  }

  #notify(keys: readonly string[], deletes: readonly string[]): void {
    const puts = new Map(keys.map((key) => [key, this.#mirror.items.get(key)]));
    for (const listener of [...this.#listeners]) listener({ puts, deletes });
  }
}
