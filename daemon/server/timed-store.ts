/** Measures how long the store takes: a write until it is durable, a read until it is answered. */
import { durations, type Metric } from "../../api/index.ts";
import { Durations } from "../../base/clock/index.ts";
import type { Store, Txn } from "../../store/index.ts";

export class StoreTimes {
  readonly #transactions = new Durations();
  readonly #reads = new Durations();

  /** Returns the store with measured requests. `note` gets the revision of each result before the caller does. */
  of(store: Store, note = (_revision: number) => {}): Store {
    const timed = async <T extends { readonly revision: number }>(
      times: Durations,
      run: () => Promise<T>,
    ) => {
      const startMs = performance.now();
      try {
        const result = await run();
        note(result.revision);
        return result;
      } finally {
        times.note(performance.now() - startMs);
      }
    };
    return {
      id: store.id,
      range: (prefix, options) => timed(this.#reads, () => store.range(prefix, options)),
      txn: (txn: Txn) => timed(this.#transactions, () => store.txn(txn)),
      async replace(replacement) {
        const revision = await store.replace(replacement);
        note(revision);
        return revision;
      },
      watch: (prefix, fromRevision, signal) => store.watch(prefix, fromRevision, signal),
      grantLease: (ttlMs) => store.grantLease(ttlMs),
      keepAlive: (lease) => store.keepAlive(lease),
      revokeLease: (lease) => store.revokeLease(lease),
      seal: async (level) => store.seal?.(level),
      close: () => store.close(),
    };
  }

  read(): Metric {
    return durations("heddle.store.duration.seconds", "Time of the store's requests, failed ones included", [
      { value: this.#transactions, labels: { request: "transaction" } },
      { value: this.#reads, labels: { request: "range" } },
    ]);
  }
}
