/**
 * A copy in memory of the text records below one prefix. It follows the store through lost connections and compacted
 * history, and keeps its last content while the store is unreachable.
 */
import type { Clock } from "../base/clock/index.ts";
import { detach } from "../base/defects/index.ts";
import { follow } from "./follow.ts";
import { readAll } from "./pages.ts";
import type { Store, StoreItem, WatchBatch, Write } from "./store.ts";

const decoder = new TextDecoder();

export class PrefixMirror {
  readonly #store: Store;
  readonly #prefix: string;
  readonly #ending = new AbortController();
  #records = new Map<string, string>();
  #revision = 0;

  /** Loads the records, then follows them until `close`. `onEvents` runs after each batch of the watch, and after each later load. @throws STORE_UNAVAILABLE */
  static async open(
    store: Store,
    prefix: string,
    clock: Clock,
    onEvents?: () => void,
  ): Promise<PrefixMirror> {
    const mirror = new PrefixMirror(store, prefix);
    const { signal } = mirror.#ending;
    const load = () => mirror.#load().finally(onEvents);
    const apply = (batch: WatchBatch) => {
      mirror.#apply(batch);
      if (batch.events.length > 0) onEvents?.();
    };
    detach(
      "follow the store",
      follow(store, { prefix, clock, signal, load, apply, resumes: true }, await mirror.#load()),
    );
    return mirror;
  }

  private constructor(store: Store, prefix: string) {
    this.#store = store;
    this.#prefix = prefix;
  }

  /** By the part of the key after the prefix. */
  get records(): ReadonlyMap<string, string> {
    return this.#records;
  }

  /** Reads the records from the store, which may be ahead of the copy. @throws STORE_UNAVAILABLE */
  async readLatest(): Promise<ReadonlyMap<string, string>> {
    const { items } = await readAll(this.#store, [this.#prefix]);
    return new Map(items.map((item) => this.#entryOf(item)));
  }

  /** Writes the records in one transaction; undefined deletes one. @throws errors of `Store.txn` */
  async write(changes: ReadonlyMap<string, string | undefined>): Promise<void> {
    const success = [...changes].map(([name, text]): Write => {
      const key = this.#prefix + name;
      return text === undefined ? { op: "delete", key } : { op: "put", key, value: Buffer.from(text) };
    });
    const { revision } = await this.#store.txn({ success });
    // The watch may be ahead, with later writes of other processes.
    if (revision > this.#revision) for (const [name, text] of changes) this.#set(name, text);
  }

  close(): void {
    this.#ending.abort();
  }

  #set(name: string, text: string | undefined): void {
    if (text === undefined) this.#records.delete(name);
    else this.#records.set(name, text);
  }

  #entryOf({ key, value }: StoreItem): [name: string, text: string] {
    return [key.slice(this.#prefix.length), decoder.decode(value)];
  }

  async #load(): Promise<number> {
    const { items, first } = await readAll(this.#store, [this.#prefix]);
    this.#records = new Map(items.map((item) => this.#entryOf(item)));
    this.#revision = first;
    return first;
  }

  #apply({ revision, events }: WatchBatch): void {
    for (const event of events) {
      if (event.kind === "put") this.#set(...this.#entryOf(event.item));
      else this.#set(event.key.slice(this.#prefix.length), undefined);
    }
    this.#revision = revision;
  }
}
