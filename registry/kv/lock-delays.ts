/**
 * Keys that nobody can lock yet: the session of their last holder ended, and the holder may not have noticed. The
 * delay is measured on this process's monotonic clock, from the moment it saw the session release the key.
 *
 * The transaction that releases the keys also writes a record of them, under a lease that outlasts the delay. A server
 * that starts later begins the delay again, and ends it with that lease at the latest. No wall clocks are compared.
 */
import type { Clock } from "../../base/clock/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { parseJson } from "../../base/text/index.ts";
import { putRecord, type Store, type StoreEvent, type StoreItem, type Write } from "../../store/index.ts";

/** Maximum lock delay; longer ones are reduced to it. */
export const lockDelayMaxMs = 60_000;
/** Keys with a lock delay; the oldest is dropped first. */
export const lockDelaysMax = 100_000;
export const lockDelaysPrefix = "lock-delays/";

/** The lease starts before its transaction, and must still exist when that reaches a slow store. */
const leaseMarginMs = 1000;
const leaseMinMs = 5000;

interface DelayRecord {
  readonly keys: readonly string[];
  readonly delayMs: number;
}

/** Returns the write that records the delay of these keys; none if there is no delay. */
export async function recordLockDelay(
  store: Pick<Store, "grantLease">,
  keys: readonly string[],
  lockDelayMs: number,
): Promise<readonly Write[]> {
  if (keys.length === 0 || lockDelayMs <= 0) return [];
  const record: DelayRecord = { keys, delayMs: Math.min(lockDelayMs, lockDelayMaxMs) };
  try {
    const { id } = await store.grantLease(Math.max(record.delayMs + leaseMarginMs, leaseMinMs));
    return [{ ...putRecord(lockDelaysPrefix + id, record), lease: id }];
  } catch (error) {
    // A session must be able to end in a store that is full.
    if (isFabricError(error, "STORE_LIMIT")) return [];
    throw error;
  }
}

export class LockDelays {
  readonly #clock: Clock;
  readonly #max: number;
  /** By key. `record` is the store key of the delay's record; a full store has none. */
  readonly #delays = new Map<string, { readonly untilMs: number; readonly record: string | undefined }>();
  /** Store key of a record → its keys. */
  readonly #records = new Map<string, readonly string[]>();

  constructor(clock: Clock, max = lockDelaysMax) {
    this.#clock = clock;
    this.#max = max;
  }

  /** Takes the records among all items of the store. */
  load(items: readonly StoreItem[]): void {
    const records = items.filter(({ key }) => key.startsWith(lockDelaysPrefix));
    const present = new Set(records.map(({ key }) => key));
    for (const record of this.#records.keys()) if (!present.has(record)) this.#end(record);
    for (const record of records.toSorted((a, b) => a.modRevision - b.modRevision)) this.#begin(record);
  }

  apply(event: StoreEvent): void {
    if (event.kind === "delete") this.#end(event.key);
    else if (event.item.key.startsWith(lockDelaysPrefix)) this.#begin(event.item);
  }

  set(key: string, delayMs: number, record?: string): void {
    const untilMs = this.#clock.monotonicMs() + Math.min(delayMs, lockDelayMaxMs);
    this.#delays.delete(key);
    this.#delays.set(key, { untilMs, record });
    if (this.#delays.size <= this.#max) return;
    // A hundredth goes at once, because the search for a map's first entry passes all that were deleted before it.
    for (const oldest of this.#delays.keys().take(Math.ceil(this.#max / 100))) this.#delays.delete(oldest);
  }

  has(key: string): boolean {
    const delay = this.#delays.get(key);
    if (delay === undefined) return false;
    if (delay.untilMs > this.#clock.monotonicMs()) return true;
    this.#delays.delete(key);
    return false;
  }

  /** Returns the time that is left of each delay, by key. */
  remaining(): Map<string, number> {
    const nowMs = this.#clock.monotonicMs();
    return new Map(
      [...this.#delays].flatMap(([key, { untilMs }]) => (untilMs > nowMs ? [[key, untilMs - nowMs]] : [])),
    );
  }

  #begin({ key: record, value }: StoreItem): void {
    const found = this.#records.has(record) ? undefined : decodeRecord(value);
    if (!found) return;
    this.#records.set(record, found.keys);
    for (const key of found.keys) this.set(key, found.delayMs, record);
  }

  #end(record: string): void {
    for (const key of this.#records.get(record) ?? [])
      if (this.#delays.get(key)?.record === record) this.#delays.delete(key);
    this.#records.delete(record);
  }
}

function decodeRecord(value: Uint8Array): DelayRecord | undefined {
  const { keys, delayMs } = Object(parseJson(value));
  return Array.isArray(keys) && typeof delayMs === "number" ? { keys, delayMs } : undefined;
}
