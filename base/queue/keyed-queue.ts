/**
 * Per-key queue: runs tasks of one key one after another, in order, and tasks of different keys concurrently. A task
 * that fails does not affect the next one. A task without a predecessor starts synchronously, so that a write is not
 * delayed.
 *
 * A task must not wait for a later task of its own key.
 */
import { setImmediate } from "node:timers/promises";

export interface KeyedQueueOptions {
  /** Maximum number of queued and running tasks of all keys. */
  readonly tasksMax: number;
  /** Creates the error for a task above the maximum. */
  readonly full: (what: string, tasksMax: number) => Error;
}

export class KeyedQueue {
  readonly #options: KeyedQueueOptions | undefined;
  /** The end of the last task of each key; never rejects. */
  readonly #tails = new Map<string, Promise<void>>();
  #pending = 0;

  /** Without options, the callers must limit the number of tasks. */
  constructor(options?: KeyedQueueOptions) {
    this.#options = options;
  }

  /** @param what names the task in the error. @throws `full` at once, or what the task throws */
  async run<T>(key: string, task: () => Promise<T>, what = key): Promise<T> {
    const options = this.#options;
    if (options && this.#pending >= options.tasksMax) throw options.full(what, options.tasksMax);
    this.#pending++;
    const before = this.#tails.get(key);
    const { promise: tail, resolve: end } = Promise.withResolvers<void>();
    // Set before the task starts, because the task may queue others.
    this.#tails.set(key, tail);
    try {
      if (before) await before;
      return await task();
    } finally {
      this.#pending--;
      if (this.#tails.get(key) === tail) this.#tails.delete(key);
      end();
    }
  }

  /** Resolves when no task is queued or running. */
  async idle(): Promise<void> {
    while (this.#tails.size > 0) {
      await Promise.all(this.#tails.values());
      // A caller that now gets its result may queue the next task.
      await setImmediate();
    }
  }
}
