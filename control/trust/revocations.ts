/**
 * The generations of revoked nodes, watched in the store. They are checked for each connection, and a revocation is
 * reported immediately. Only nodes that were revoked at least once have an entry.
 */
import type { Clock } from "../../base/clock/index.ts";
import { eachPut, follow, parseRecord, type Store, type StoreItem } from "../../store/index.ts";
import { generationsPrefix } from "./keys.ts";

export class Revocations {
  readonly #generations = new Map<string, number>();
  readonly #ending = new AbortController();
  readonly #onRevoked: (node: string) => void;

  /** Resolves when all current entries are known. @throws STORE_UNAVAILABLE */
  static async open(store: Store, clock: Clock, onRevoked: (node: string) => void): Promise<Revocations> {
    const revocations = new Revocations(onRevoked);
    const { signal } = revocations.#ending;
    const puts = eachPut(store, generationsPrefix, (item) => revocations.#take(item));
    void follow(store, { ...puts, clock, signal }, await puts.load());
    return revocations;
  }

  private constructor(onRevoked: (node: string) => void) {
    this.#onRevoked = onRevoked;
  }

  isGood(node: string, generation: number): boolean {
    return generation === (this.#generations.get(node) ?? 0);
  }

  close(): void {
    this.#ending.abort();
  }

  #take(item: StoreItem): void {
    const node = item.key.slice(generationsPrefix.length);
    const generation = parseRecord<number>(item);
    const before = this.#generations.get(node) ?? 0;
    this.#generations.set(node, generation);
    if (generation !== before) this.#onRevoked(node);
  }
}
