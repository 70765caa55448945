/**
 * Lets timeouts between machines follow their distance (docs/internals/invariants.md#timeouts-follow-the-round-trip).
 * A timeout is its value for a LAN plus a number of measured round trips.
 *
 * Always holds: on a LAN the round trip counts as 0, so every timeout has its plain value. The round trip is the shortest of
 * the recent samples, so a stall or a lost packet lengthens no timeout.
 */

export const roundTripLimits = {
  /** A shorter round trip is that of a LAN, and lengthens no timeout. */
  distantFromMs: 20,
  /** A longer round trip lengthens timeouts no further. */
  roundTripMaxMs: 1000,
  /** Number of recent samples of which the shortest is the round trip. */
  roundTripSamples: 5,
  /** Round trips that a timeout allows for lost packets. TCP needs 1 + 2 + 4 + 8 of them to repeat a packet four times. */
  allowedRoundTrips: 16,
} as const;

export class RoundTrip {
  readonly #samplesMs: number[] = [];
  #ms = 0;

  /** Whole milliseconds; 0 on a LAN, and before the first sample. */
  get ms(): number {
    return this.#ms;
  }

  /** The samples must not overlap much, or else one stall would fill them all. */
  note(sampleMs: number): void {
    if (this.#samplesMs.push(sampleMs) > roundTripLimits.roundTripSamples) this.#samplesMs.shift();
    const shortestMs = Math.min(...this.#samplesMs, roundTripLimits.roundTripMaxMs);
    this.#ms = shortestMs < roundTripLimits.distantFromMs ? 0 : Math.round(shortestMs);
  }
}

/** Returns the time that a wait across this round trip gets in addition. The round trip may come from another machine. */
export function allowanceMs(roundTripMs = 0): number {
  return roundTripLimits.allowedRoundTrips * Math.min(roundTripMs, roundTripLimits.roundTripMaxMs);
}

/** Returns limits of which each one in `roundTrips` is longer by so many round trips, as measured whenever it is read. */
export function lengthened<Limits extends Readonly<Record<keyof Limits, number>>>(
  limits: Limits,
  roundTrips: Readonly<Partial<Record<keyof Limits, number>>>,
  roundTripMs: () => number,
): Limits {
  const result = { ...limits };
  for (const name of Object.keys(roundTrips) as (keyof Limits)[])
    Object.defineProperty(result, name, {
      get: () => limits[name] + (roundTrips[name] ?? 0) * roundTripMs(),
    });
  return result;
}
