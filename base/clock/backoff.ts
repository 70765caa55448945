/** Exponential backoff: the delay before a retry doubles from a minimum up to a maximum. Callers add jitter. */

/** Returns the delay after so many doublings; a negative count means none. */
export function backoffMs(minMs: number, maxMs: number, doublings: number): number {
  // The bound keeps the factor finite, since zero times infinity is no number.
  return Math.min(maxMs, minMs * 2 ** Math.min(Math.max(doublings, 0), 64));
}

/** Counts the consecutive failures of one operation. */
export class Backoff {
  readonly #minMs: number;
  readonly #maxMs: number;
  #failures = 0;

  constructor(minMs: number, maxMs: number) {
    this.#minMs = minMs;
    this.#maxMs = maxMs;
  }

  /** Counts a failure and returns the delay before the next attempt. */
  nextMs(): number {
    return backoffMs(this.#minMs, this.#maxMs, this.#failures++);
  }

  reset(): void {
    this.#failures = 0;
  }
}
