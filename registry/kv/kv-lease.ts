/**
 * The lease for one write with a TTL. If the key already has the same TTL, its lease is renewed; otherwise a new one
 * is granted. Each lease belongs to a single key, so that keys expire individually.
 */
import { isFabricError } from "../../base/errors/index.ts";
import type { Compare, Store, Write } from "../../store/index.ts";
import { kvTtlKey } from "../keys.ts";
import type { KvRecord } from "../model.ts";

export interface KeyLease {
  readonly ttlMs: number;
  readonly lease: string;
  /** Conditions for the transaction that writes the key. */
  readonly compare: readonly Compare[];
  readonly writes: readonly Write[];
}

export class KvLease {
  readonly #store: Store;
  readonly #ttlMs: number;
  #granted: string | undefined;

  constructor(store: Store, ttlMs: number) {
    this.#store = store;
    this.#ttlMs = ttlMs;
  }

  get granted(): string | undefined {
    return this.#granted;
  }

  /** @throws STORE_LIMIT */
  async for(current: KvRecord | undefined): Promise<KeyLease> {
    const ttlMs = this.#ttlMs;
    if (current?.lease !== undefined && current.ttlMs === ttlMs && (await this.#renew(current.lease))) {
      const { lease } = current;
      return { ttlMs, lease, compare: [{ key: kvTtlKey(lease), exists: true }], writes: [] };
    }
    this.#granted ??= (await this.#store.grantLease(ttlMs)).id;
    const lease = this.#granted;
    const mark: Write = { op: "put", key: kvTtlKey(lease), value: new Uint8Array(0), lease };
    return { ttlMs, lease, compare: [], writes: [mark] };
  }

  /** Revokes a new lease if the key was not written or kept its previous lease. */
  async revokeUnused(): Promise<void> {
    if (this.#granted === undefined) return;
    await this.#store.revokeLease(this.#granted).catch(() => undefined);
  }

  async #renew(lease: string): Promise<boolean> {
    try {
      await this.#store.keepAlive(lease);
      return true;
    } catch (error) {
      if (isFabricError(error, "STORE_LEASE_NOT_FOUND")) return false;
      throw error;
    }
  }
}
