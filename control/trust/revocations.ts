/**
 * The generations of nodes, watched in the store. They are checked for each connection, and a revocation is reported
 * immediately. Only ephemeral nodes and those that were revoked at least once have an entry.
 */
import type { Clock } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { follow, parseRecord, type Store, type StoreItem, type WatchBatch } from "../../store/index.ts";
import { generationsPrefix } from "./keys.ts";

export class Revocations {
  /** By the key in the store. */
  readonly #generations = new Map<string, number>();
  readonly #ending = new AbortController();
  readonly #onRevoked: (node: string) => void;

  /** Resolves when all current entries are known. @throws STORE_UNAVAILABLE */
  static async open(store: Store, clock: Clock, onRevoked: (node: string) => void): Promise<Revocations> {
    const revocations = new Revocations(onRevoked);
    const { signal } = revocations.#ending;
    const load = () => revocations.#load(store);
    const apply = (batch: WatchBatch) => revocations.#apply(batch);
    detach(
      "follow the revoked certificates",
      follow(store, { prefix: generationsPrefix, load, apply, clock, signal }, await load()),
    );
    return revocations;
  }

  private constructor(onRevoked: (node: string) => void) {
    this.#onRevoked = onRevoked;
  }

  isGood(node: string, generation: number): boolean {
    return generation === (this.#generations.get(generationsPrefix + node) ?? 0);
  }

  close(): void {
    this.#ending.abort();
  }

  async #load(store: Store): Promise<number> {
    const { items, revision } = await store.range(generationsPrefix);
    const stored = new Map(items.map((item) => [item.key, item]));
    for (const key of new Set([...this.#generations.keys(), ...stored.keys()]))
      this.#take(key, stored.get(key));
    return revision;
  }

  #apply({ events }: WatchBatch): void {
    for (const event of events)
      if (event.kind === "put") this.#take(event.item.key, event.item);
      else this.#take(event.key, undefined);
  }

  #take(key: string, item: StoreItem | undefined): void {
    const before = this.#generations.get(key) ?? 0;
    const generation = item ? parseRecord<number>(item) : 0;
    if (item) this.#generations.set(key, generation);
    else this.#generations.delete(key);
    if (generation !== before) this.#onRevoked(key.slice(generationsPrefix.length));
  }
}
