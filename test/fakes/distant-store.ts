/** One server's connection to a shared store. While it is cut, reads and changes hang without an error. */
import type { Store } from "../../store/index.ts";
import { gated } from "../fixtures/gated-store.ts";

export class DistantStore {
  readonly store: Store;
  /** Number of reads so far. */
  ranges = 0;
  #partition: PromiseWithResolvers<void> | undefined;

  constructor(shared: Store) {
    const arrival = async () => {
      await new Promise((resolve) => setImmediate(resolve));
      await this.#partition?.promise;
    };
    this.store = gated(shared, {
      beforeTxn: async () => this.#partition?.promise,
      beforeBatch: arrival,
      beforeRange: async () => {
        this.ranges++;
        await this.#partition?.promise;
      },
    });
  }

  cut(): void {
    this.#partition = Promise.withResolvers();
  }

  join(): void {
    this.#partition?.resolve();
    this.#partition = undefined;
  }
}
