/**
 * Keeps a count limit exact when entries are created concurrently. Each creation checks the limit itself, but cannot
 * see the others in progress. So creations run concurrently while all of them fit, and one at a time at the limit.
 * A creation that fails leaves its place to the next one.
 */
import { KeyedQueue } from "./keyed-queue.ts";

export class Quota {
  readonly #max: () => number;
  readonly #count: () => number;
  readonly #admissions: KeyedQueue;
  /** The sum of the amounts of the running creations. */
  #running = 0;
  #onEnd: (() => void) | undefined;

  /** `count` must include an entry when its creation resolves. `admissions` limits the creations that wait. */
  constructor(max: number | (() => number), count: () => number, admissions = new KeyedQueue()) {
    this.#max = typeof max === "number" ? () => max : max;
    this.#count = count;
    this.#admissions = admissions;
  }

  /** Runs a task that adds at most `amount`, a positive integer. @throws what the task or the queue throws */
  async run<T>(create: () => Promise<T>, amount = 1): Promise<T> {
    await this.#admissions.run("a new entry", () => this.#admit(amount));
    try {
      return await create();
    } finally {
      this.#running -= amount;
      this.#onEnd?.();
    }
  }

  async #admit(amount: number): Promise<void> {
    while (this.#running > 0 && this.#count() + this.#running + amount > this.#max()) {
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#onEnd = resolve;
      await promise;
    }
    this.#running += amount;
  }
}
