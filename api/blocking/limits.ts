/** Limits on the time and memory that many readers of one change can take from other requests. */
export const fanoutLimits = {
  /** Queued work yields to the event loop after this time, or after `turnStepsMax` steps. */
  turnMs: 2,
  turnStepsMax: 1024,
  /** Time per turn in which up to `turnStepsMax` watchers of single keys are answered without queueing. */
  keyTurnMs: 25,
  /** Approximate size of the parts of a long answer. With 256 KiB, reaching 1,000 clients takes a fifth longer. */
  partBytes: 1024 * 1024,
  /** Size and maximum age of the encoded answers that are kept for further readers. */
  sharedBytesMax: 32 * 1024 * 1024,
  sharedMs: 1000,
  /** Up to this many readers of a lock are answered at once. */
  lockReadersMax: 8,
  /** More readers wait until the lock is unchanged for `lockQuietMs`, but no longer than `lockWakeMaxMs`. */
  lockQuietMs: 100,
  lockWakeMaxMs: 1000,
} as const;
