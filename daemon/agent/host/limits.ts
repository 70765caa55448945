/** Intervals and timeouts of an agent's host checks. */
export const hostWatchLimits = {
  /** Delay of the first check, which must not compete with the start. */
  hostFirstLookMs: 1000,
  /** Interval between checks. */
  hostLookMs: 10 * 60_000,
  /** Maximum age of the results in a status. A status always triggers new checks while an obstacle is known, */
  hostLookAgeMs: 10_000,
  /** and waits for their results at most this long. */
  hostLookWaitMs: 3000,
} as const;
