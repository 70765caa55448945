/**
 * Readers that wait for a topic to change. Their number is limited, with a share per client. A waiter is an object that its
 * owner needs anyway, so each of ten thousand long polls costs two entries of sets, without a promise or signal.
 */

import { FabricError } from "../../base/errors/index.ts";
import { Shares } from "../../base/queue/index.ts";
import { PrefixTable } from "./prefix-table.ts";
import { type Topic, topicKey } from "./topic.ts";
import { UnusedPrefixes } from "./unused-prefixes.ts";

/** Waiting blocking queries. */
export const waitersMax = 100_000;

export interface Waiter {
  readonly topic: Topic;
  readonly index: number;
  /** The client to whose share the wait counts. */
  readonly client?: string;
  /** Ends the wait when the store is lost, because silence would mean that nothing has changed. */
  readonly needsStore?: boolean;
  /** The topic's index is above `index`. The waiter is no longer registered. */
  changed(): void;
  /** No further changes will arrive. The waiter is no longer registered. */
  ended(reason: unknown): void;
}

export class Waiters {
  readonly #max: number;
  readonly #byTopic = new Map<string, Set<Waiter>>();
  readonly #byPrefix = new PrefixTable<Set<Waiter>>();
  readonly #unused = new UnusedPrefixes();
  readonly #scopeOf: (prefix: string) => string;
  readonly #shares: Shares<Waiter>;

  /** @param scopeOf returns the prefix whose changes wake the readers of a prefix */
  constructor(max: number, scopeOf: (prefix: string) => string, onLimited?: (client: string) => void) {
    const displace = (waiter: Waiter) => {
      this.leave(waiter);
      waiter.ended(this.#refusal(waiter));
    };
    this.#shares = new Shares({ max, displace, onLimited });
    this.#scopeOf = scopeOf;
    this.#max = max;
  }

  get size(): number {
    return this.#shares.size;
  }

  /** @throws REGISTRY_LIMIT */
  park(waiter: Waiter): void {
    if (!this.#shares.enter(waiter.client ?? "", waiter)) throw this.#refusal(waiter);
    const [table, key] = this.#slot(waiter.topic);
    const waiters = table.get(key);
    if (waiters) waiters.add(waiter);
    else table.set(key, new Set([waiter]));
    if (waiter.topic.kind === "kvPrefix") this.#unused.set(key, this.#scopeOf(key));
  }

  /** Does nothing if the waiter is no longer registered. */
  leave(waiter: Waiter): void {
    const [table, key] = this.#slot(waiter.topic);
    const waiters = table.get(key);
    if (!waiters?.delete(waiter)) return;
    this.#shares.leave(waiter.client ?? "", waiter);
    if (waiters.size > 0) return;
    table.delete(key);
    if (waiter.topic.kind === "kvPrefix") this.#unused.delete(key);
  }

  /** Ends all selected waits, because no further changes will arrive. */
  endAll(reason: unknown, selects: (waiter: Waiter) => boolean | undefined = () => true): void {
    for (const waiters of [...this.#byTopic.values(), ...this.#byPrefix.values()]) {
      for (const waiter of [...waiters].filter(selects)) {
        this.leave(waiter);
        waiter.ended(reason);
      }
    }
  }

  /** Wakes the readers of a topic other than a key prefix. */
  wake(key: string, revision: number): void {
    this.#wakeAll(this.#byTopic.get(key), revision);
  }

  /** Wakes the readers of every prefix of a changed key, and of the unused prefixes beside it. */
  wakePrefixesOf(key: string, revision: number): void {
    if (this.#byPrefix.size === 0) return;
    for (const prefix of this.#byPrefix.prefixesOf(key)) this.#wakeAll(this.#byPrefix.get(prefix), revision);
    for (const prefix of this.#unused.beside(key)) this.#wakeAll(this.#byPrefix.get(prefix), revision);
  }

  #refusal({ topic }: Waiter): FabricError {
    return new FabricError(
      "REGISTRY_LIMIT",
      `wait for a change of ${topicKey(topic)}: the maximum of ${this.#max} waiting readers is reached; retry later, or raise limits.blocking-queries`,
      { details: { limit: "waitersMax", max: this.#max } },
    );
  }

  #wakeAll(waiters: Set<Waiter> | undefined, revision: number): void {
    if (!waiters) return;
    for (const waiter of [...waiters]) {
      if (revision <= waiter.index) continue;
      this.leave(waiter);
      waiter.changed();
    }
  }

  #slot(topic: Topic): readonly [Pick<PrefixTable<Set<Waiter>>, "get" | "set" | "delete">, string] {
    return topic.kind === "kvPrefix" ? [this.#byPrefix, topic.prefix] : [this.#byTopic, topicKey(topic)];
  }
}
