/** Orders datacenters by their measured round trips. Pure. */

const samplesMax = 7;
/** Two datacenters change places only for a clear difference; otherwise jitter would move failed-over clients. */
const marginMs = 2;
const marginShare = 0.2;

export class RoundTrips {
  #samplesMs: readonly number[] = [];

  add(sampleMs: number): void {
    this.#samplesMs = [...this.#samplesMs, sampleMs].slice(-samplesMax);
  }

  get medianMs(): number | undefined {
    return this.#samplesMs.toSorted((a, b) => a - b)[(this.#samplesMs.length - 1) >> 1];
  }
}

/** Returns the previous order with each item ahead of those that are clearly farther or not measured. */
export function byDistance<T extends { readonly roundTripMs: number | undefined }>(
  previous: readonly T[],
): T[] {
  const order: T[] = [];
  for (const item of previous) {
    const at = order.findIndex((other) => isClearlyLess(item.roundTripMs, other.roundTripMs));
    order.splice(at < 0 ? order.length : at, 0, item);
  }
  return order;
}

function isClearlyLess(ms: number | undefined, otherMs = Number.MAX_VALUE): boolean {
  return ms !== undefined && otherMs - ms > Math.max(marginMs, otherMs * marginShare);
}
