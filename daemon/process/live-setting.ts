/** A setting that may change while the process runs. Read it at the time of use, and do not store its value. */
import { Listeners } from "../../base/listeners/index.ts";

export class LiveSetting<T> {
  readonly #listeners = new Listeners();
  #current: T;

  constructor(current: T) {
    this.#current = current;
  }

  get current(): T {
    return this.#current;
  }

  set(value: T): void {
    if (value === this.#current) return;
    this.#current = value;
    this.#listeners.notify();
  }

  /** Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }
}
