/**
 * The subscribers of one event, called synchronously in the order of their subscription. A listener that is removed
 * during a notification is not called any more.
 */
import { guarded } from "../defects/index.ts";

export class Listeners<Args extends readonly unknown[] = []> {
  readonly #listeners = new Set<(...args: Args) => void>();

  get size(): number {
    return this.#listeners.size;
  }

  /** Returns a function that unsubscribes. */
  add(listener: (...args: Args) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** A defect in one listener reaches neither the others nor the caller. */
  notify(...args: Args): void {
    for (const listener of this.#listeners) call(listener, args);
  }

  /** For a caller that undoes its change if a listener fails. @throws the first error of a listener */
  notifyOrThrow(...args: Args): void {
    for (const listener of this.#listeners) listener(...args);
  }

  clear(): void {
    this.#listeners.clear();
  }
}

const call = guarded("pass on a change", (listener: (...args: never) => void, args: readonly unknown[]) =>
  Reflect.apply(listener, undefined, args),
);
