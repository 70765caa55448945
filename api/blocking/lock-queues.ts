/**
 * Answers the waiting readers of a lock one at a time while it changes hands, the oldest first.
 *
 * Consul's contenders all watch the lock's key, and all try to acquire it when they see it free. Waking all N at each
 * release costs N² requests. The server cannot wake just one, because it cannot tell contenders from observers. So it
 * wakes one after another while the lock is free, and the others when the key has settled. They see the new holder and
 * keep waiting.
 *
 * Always holds: every reader is let through, after `lockWakeMaxMs` at the latest.
 */
import type { Clock } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import type { RegistryReads } from "../../registry/index.ts";
import { fanoutLimits } from "./limits.ts";
import { turn } from "./turns.ts";

const { lockReadersMax, lockQuietMs, lockWakeMaxMs } = fanoutLimits;
/** About the time that a nearby contender needs to take the lock. */
const intervalMs = 2;

interface Reader {
  readonly dueMs: number;
  readonly resume: () => void;
}

export class LockQueues {
  readonly #registry: Pick<RegistryReads, "kv">;
  readonly #clock: Clock;
  readonly #queues = new Map<string, Reader[]>();

  constructor(registry: Pick<RegistryReads, "kv">, clock: Clock) {
    this.#registry = registry;
    this.#clock = clock;
  }

  /** Resolves when the reader may be answered. Returns undefined if the key is not a lock. */
  enter(key: string): Promise<void> | undefined {
    const queue = this.#queues.get(key);
    if (!queue && !this.#registry.kv(key)?.lockIndex) return undefined;
    return new Promise((resume) => {
      const reader = { dueMs: this.#clock.monotonicMs() + lockWakeMaxMs, resume };
      if (queue) queue.push(reader);
      else detach("wake the readers of a lock", this.#drain(key, [reader]));
    });
  }

  async #drain(key: string, queue: Reader[]): Promise<void> {
    this.#queues.set(key, queue);
    // The other readers that the same change woke join meanwhile.
    await turn(queue);
    let entry = this.#registry.kv(key);
    let changedMs = this.#clock.monotonicMs();
    while (queue.length > lockReadersMax && this.#clock.monotonicMs() - changedMs < lockQuietMs) {
      if (entry?.session === undefined) queue.shift()?.resume();
      const nextMs = this.#clock.monotonicMs() + intervalMs;
      while (queue[0] && queue[0].dueMs < nextMs) queue.shift()?.resume();
      await this.#clock.sleep(intervalMs);
      if (entry !== this.#registry.kv(key)) changedMs = this.#clock.monotonicMs();
      entry = this.#registry.kv(key);
    }
    for (const { resume } of queue) resume();
    this.#queues.delete(key);
  }
}
