/**
 * Leases as keys in Consul that each renewal rewrites. Queued renewals share a transaction, so a server with thousands
 * of leases costs Consul one commit per `renewalsPerTxnMax` leases.
 *
 * Always holds: a renewal never revives an ended lease, since it only changes a key that exists.
 */

import { detach } from "../../base/defects/index.ts";
import type { ConsulApi } from "./consul-api.ts";
import type { LogKeys } from "./log-keys.ts";

/** Each renewal takes two operations; a Consul transaction has 64. */
const renewalsPerTxnMax = 32;

interface Waiting {
  resolve(isThere: boolean): void;
  reject(error: unknown): void;
}

export interface LeaseKeysOptions {
  readonly api: Pick<ConsulApi, "create" | "delete" | "rewrite">;
  readonly keys: LogKeys;
  readonly newId: () => string;
}

export class LeaseKeys {
  readonly #options: LeaseKeysOptions;
  readonly #queue = new Map<string, Waiting[]>();
  #running = false;

  constructor(options: LeaseKeysOptions) {
    this.#options = options;
  }

  async open(id: string): Promise<void> {
    const { api, keys, newId } = this.#options;
    await api.create(keys.lease(id), newId());
  }

  /** Returns false when the lease has ended. */
  renew(id: string): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const waiting = this.#queue.get(id);
      if (waiting) waiting.push({ resolve, reject });
      else this.#queue.set(id, [{ resolve, reject }]);
      if (!this.#running) detach("update the keys of leases", this.#run());
    });
  }

  async remove(id: string): Promise<void> {
    const { api, keys } = this.#options;
    await api.delete([keys.lease(id)]);
  }

  async #run(): Promise<void> {
    this.#running = true;
    while (this.#queue.size > 0) {
      const batch = [...this.#queue].slice(0, renewalsPerTxnMax);
      for (const [id] of batch) this.#queue.delete(id);
      await this.#send(new Map(batch));
    }
    this.#running = false;
  }

  async #send(batch: ReadonlyMap<string, readonly Waiting[]>): Promise<void> {
    const { api, keys, newId } = this.#options;
    try {
      // A different value each time: Consul ignores a write of the same value.
      const there = await api.rewrite(
        [...batch.keys()].map((id) => keys.lease(id)),
        newId(),
      );
      for (const [id, waiting] of batch) for (const each of waiting) each.resolve(there.has(keys.lease(id)));
    } catch (error) {
      for (const waiting of batch.values()) for (const each of waiting) each.reject(error);
    }
  }
}
