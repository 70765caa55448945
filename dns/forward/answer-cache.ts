/**
 * Cache for answers of other name servers. Positive answers are kept for the smallest TTL among their records, negative
 * ones for the TTL of the SOA (RFC 2308), both up to a maximum. Returned TTLs are reduced by the time in the cache.
 * Expired answers are kept longer, for the case that no server responds (RFC 8767). The cache is limited by entries and
 * by bytes; the least recently used entries are evicted first.
 */
import { LRUCache } from "lru-cache";
import type { Clock } from "../../base/clock/index.ts";
import { encodeMessage } from "../wire/encode.ts";
import type { DnsRecord, Message, Question } from "../wire/message.ts";
import { lowerName } from "../wire/name.ts";
import { rcodes } from "../wire/numbers.ts";

export interface AnswerCacheLimits {
  readonly entriesMax: number;
  readonly bytesMax: number;
  readonly ttlSecondsMax: number;
  readonly negativeTtlSecondsMax: number;
  /** Time after its expiry for which an answer may still be returned; 0: never. */
  readonly staleSecondsMax: number;
  /** TTL of the records in an expired answer. */
  readonly staleTtlSeconds: number;
}

export interface CachedAnswer {
  readonly message: Message;
  /** Seconds since expiry; negative while the answer is fresh. */
  readonly staleSeconds: number;
  /** True when the answer was requested again shortly before its expiry. */
  readonly endsSoon: boolean;
}

interface Entry {
  readonly message: Message;
  readonly storedAtMs: number;
  readonly ttlSeconds: number;
  hits: number;
}

/** Approximate size of an object in memory, relative to its size on the wire. */
const memoryFactor = 6;
/** Remaining fraction of the TTL at which an answer counts as expiring soon, if its TTL is long enough. */
const littleLeft = 0.1;
const renewedTtlSecondsMin = 10;

export class AnswerCache {
  readonly #entries: LRUCache<string, Entry>;
  readonly #limits: AnswerCacheLimits;
  readonly #clock: Clock;

  constructor(limits: AnswerCacheLimits, clock: Clock) {
    this.#limits = limits;
    this.#clock = clock;
    // `put` limits the number of entries, because `max` would allocate room for all of them now.
    this.#entries = new LRUCache({
      maxSize: limits.bytesMax,
      sizeCalculation: ({ message }) => encodeMessage(message).length * memoryFactor,
    });
  }

  get(key: string): CachedAnswer | undefined {
    const entry = this.#entries.get(key);
    if (!entry) return undefined;
    const ageSeconds = Math.floor((this.#clock.monotonicMs() - entry.storedAtMs) / 1000);
    const { ttlSeconds } = entry;
    const { staleSecondsMax, staleTtlSeconds } = this.#limits;
    if (ageSeconds >= ttlSeconds + staleSecondsMax) {
      this.#entries.delete(key);
      return undefined;
    }
    const staleSeconds = ageSeconds - ttlSeconds;
    const aged = (record: DnsRecord) => ({
      ...record,
      ttlSeconds: staleSeconds >= 0 ? staleTtlSeconds : Math.max(0, record.ttlSeconds - ageSeconds),
    });
    const { answers, authorities, additionals } = entry.message;
    const message = {
      ...entry.message,
      answers: answers.map(aged),
      authorities: authorities.map(aged),
      additionals: additionals.map(aged),
    };
    entry.hits++;
    const endsSoon =
      entry.hits > 1 && ttlSeconds >= renewedTtlSecondsMin && -staleSeconds <= ttlSeconds * littleLeft;
    return { message, staleSeconds, endsSoon };
  }

  put(key: string, message: Message): void {
    const ttlSeconds = this.#ttlOf(message);
    if (ttlSeconds > 0)
      this.#entries.set(key, { message, storedAtMs: this.#clock.monotonicMs(), ttlSeconds, hits: 0 });
    if (this.#entries.size > this.#limits.entriesMax) this.#entries.pop();
  }

  clear(): void {
    this.#entries.clear();
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Returns 0 for an answer that must not be cached. */
  #ttlOf(message: Message): number {
    const { answers, authorities, additionals, rcode, truncated } = message;
    if (truncated || (rcode !== rcodes.NOERROR && rcode !== rcodes.NXDOMAIN)) return 0;
    const smallest = (records: readonly DnsRecord[]) =>
      Math.min(...records.map(({ ttlSeconds }) => ttlSeconds));
    if (rcode === rcodes.NOERROR && answers.length > 0) {
      return Math.min(this.#limits.ttlSecondsMax, smallest([...answers, ...authorities, ...additionals]));
    }
    for (const { data, ttlSeconds } of authorities) {
      if (data.kind !== "SOA") continue;
      return Math.min(
        this.#limits.negativeTtlSecondsMax,
        ttlSeconds,
        data.minimumSeconds,
        smallest([...answers, ...authorities]),
      );
    }
    return 0;
  }
}

/** Identifies an answer by everything that it depends on, except the name servers. */
export function cacheKey(
  question: Question,
  bits: { readonly dnssecOk: boolean; readonly checkingDisabled: boolean },
): string {
  const flags = (bits.dnssecOk ? 2 : 0) | (bits.checkingDisabled ? 1 : 0);
  return `${lowerName(question.name)} ${question.type} ${question.class} ${flags}`;
}
