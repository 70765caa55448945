/**
 * Background worker that ends expired items such as keys and sessions. It checks each item once at startup, to finish
 * what a stopped server left, and again whenever a topic changes on which its end may depend. Runs on one server per
 * store at a time (daemon/server/singletons.ts); ending an item twice is harmless.
 *
 * Always holds: at most `endsInFlightMax` ends per worker run at the same time (they share the store's commits), one
 * per item. A failed end is retried after `retryMs`.
 */
import type { Clock, Timer } from "../base/clock/index.ts";
import type { RegistryReads } from "./reads.ts";

/** Sessions and keys that expire at the same time; others are queued. */
export const endsInFlightMax = 64;
const retryMs = 1000;

export interface ExpiryWorkerOptions<Writer> {
  readonly registry: RegistryReads;
  readonly writer: Writer;
  readonly clock: Clock;
  /** Called when an item could not be ended; the worker retries it. */
  readonly onFailure: (error: unknown) => void;
}

/** A kind of items that end, identified by id. */
export interface Ending {
  all(): Iterable<string>;
  /** Ids whose end may depend on a changed topic (`topicKey`). */
  touchedBy(topic: string): Iterable<string>;
  isDue(id: string): boolean;
  end(id: string): Promise<unknown>;
}

export class ExpiryWorker {
  readonly #options: ExpiryWorkerOptions<unknown>;
  readonly #kind: Ending;
  readonly #due = new Set<string>();
  readonly #ending = new Map<string, Promise<void>>();
  readonly #unsubscribe: () => void;
  #retry: Timer | undefined;
  #closed = false;

  constructor(options: ExpiryWorkerOptions<unknown>, kind: Ending) {
    this.#options = options;
    this.#kind = kind;
    this.#unsubscribe = options.registry.onChange(({ topics }) => {
      for (const topic of topics) this.#collectDue(kind.touchedBy(topic));
      this.#pump();
    });
    this.#checkAll();
  }

  /** Resolves when no operation is running. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#unsubscribe();
    this.#retry?.cancel();
    await Promise.all(this.#ending.values());
  }

  #checkAll(): void {
    this.#collectDue(this.#kind.all());
    this.#pump();
  }

  #collectDue(ids: Iterable<string>): void {
    for (const id of ids) if (this.#kind.isDue(id)) this.#due.add(id);
  }

  #pump(): void {
    for (const id of this.#due) {
      if (this.#closed || this.#ending.size >= endsInFlightMax) return;
      this.#due.delete(id);
      if (!this.#ending.has(id)) this.#ending.set(id, this.#end(id));
    }
  }

  async #end(id: string): Promise<void> {
    try {
      await this.#kind.end(id);
    } catch (error) {
      if (this.#closed) return;
      this.#options.onFailure(error);
      this.#retry ??= this.#options.clock.setTimer(retryMs, () => {
        this.#retry = undefined;
        this.#checkAll();
      });
    } finally {
      this.#ending.delete(id);
      this.#pump();
    }
  }
}
