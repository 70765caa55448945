/** Data shared by the fast thread and the main thread: startup data, messages and shared words. */
import type { CookiePolicy } from "../serve/cookie.ts";
import type { ExemptRange } from "../serve/rate-admission.ts";
import type { RateLimitOptions } from "../serve/rate-limit.ts";
import type { TableBounds } from "./answer-table.ts";
import type { TableStep } from "./table-step.ts";

export interface WorkerOptions {
  readonly fd: number;
  readonly clientAddressBytes: number;
  readonly bounds: TableBounds;
  /** Shared array in which the thread marks requested responses (answer-ring.ts). */
  readonly uses: SharedArrayBuffer;
  /** Maximum number of queries waiting in the main thread, which clients share; the fast thread drops further ones. */
  readonly passedMax: number;
  readonly shared: SharedArrayBuffer;
  readonly seed: number;
  readonly cookies: CookiePolicy;
  readonly rate: RateLimitOptions;
}

/** Messages from the main thread: steps of the table, and the networks exempt from the rate limit. */
export type WorkerStep = TableStep | { readonly kind: "exempt"; readonly ranges: readonly ExemptRange[] };

/** Queries for the general path, with the addresses of their clients. */
export type PassedQueries = readonly (readonly [query: Uint8Array, client: Uint8Array])[];

/** Messages from the fast thread: queries, or a client whose queries it drops. */
export type WorkerMessage = PassedQueries | { readonly limited: string };

/** Indexes of the shared 32-bit words. */
export const word = {
  /** Incremented by the main thread after each posted step; the thread applies all steps before it answers. */
  generation: 0,
  /** Set once by the main thread. */
  stop: 1,
  /** Queries that the thread has passed on and the main thread has not yet received. */
  passed: 2,
} as const;

/** Indexes of the shared 64-bit counters, which follow the words. */
export const counter = { ready: 0, dropped: 1, passed: 2, limited: 3 } as const;

const wordsBytes = 32;

export function sharedBytes(): SharedArrayBuffer {
  return new SharedArrayBuffer(wordsBytes + 8 * Object.keys(counter).length);
}

export function sharedWords(shared: SharedArrayBuffer): Int32Array {
  return new Int32Array(shared, 0, wordsBytes / 4);
}

export function sharedCounters(shared: SharedArrayBuffer): BigInt64Array {
  return new BigInt64Array(shared, wordsBytes);
}
