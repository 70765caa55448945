/**
 * Tracks the keys with a TTL and whether their TTL still runs. A key's record names its lease, and `kv-ttl/<lease>`
 * is attached to that lease. If this mark is deleted first, the key's TTL is over. If the key drops the lease first
 * (by deletion or another write), nobody needs the lease. In both cases the lease is reported to the background
 * worker (expire-keys.ts).
 */
/** Prefix of leases among the changed topics of the registry; no reader waits for it. */
export const releasedLeaseTopic = "kvLease:";

export class KvTtls {
  /** Lease whose TTL still runs → revision of its mark in the store. */
  readonly #lasting = new Map<string, number>();
  /** Lease → the key that uses it. */
  readonly #keys = new Map<string, string>();
  readonly #onReleased: (lease: string) => void;

  constructor(onReleased: (lease: string) => void) {
    this.#onReleased = onReleased;
  }

  wrote(key: string, before: string | undefined, after: string | undefined): void {
    if (before === after) return;
    if (before !== undefined) {
      this.#keys.delete(before);
      this.#onReleased(before);
    }
    if (after !== undefined) this.#keys.set(after, key);
  }

  start(lease: string, revision: number): void {
    this.#lasting.set(lease, revision);
  }

  end(lease: string): void {
    if (this.#lasting.delete(lease)) this.#onReleased(lease);
  }

  lasts(lease: string): boolean {
    return this.#lasting.has(lease);
  }

  keyOf(lease: string): string | undefined {
    return this.#keys.get(lease);
  }

  revisionOf(lease: string): number {
    return this.#lasting.get(lease) ?? 0;
  }

  /** All leases, with and without a key. */
  leases(): Set<string> {
    return new Set([...this.#lasting.keys(), ...this.#keys.keys()]);
  }

  lasting(): IterableIterator<string> {
    return this.#lasting.keys();
  }
}
