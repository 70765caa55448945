/** Limits on the time and memory that many readers of one change can take from other requests. */
export const fanoutLimits = {
  /** Time after which work for many readers yields to other requests. */
  turnMs: 2,
  /** Readers or parts after which work for many readers yields to other requests. */
  turnStepsMax: 1024,
  /** Time per turn in which up to `turnStepsMax` watchers of single keys are answered without queueing. */
  keyTurnMs: 25,
  /** Approximate size of the parts of a long answer. With 256 KiB, reaching 1,000 clients takes a fifth longer. */
  partBytes: 1024 * 1024,
  /** Size of each cache of shared answers, events or their parts. */
  sharedBytesMax: 32 * 1024 * 1024,
  /** Answers for other rules that are compared with a token's rights before it gets its own. */
  comparedAnswersMax: 4,
  /** Time after which these caches are emptied. */
  sharedMs: 1000,
  /** Up to this many readers of a lock are answered at once. */
  lockReadersMax: 8,
  /** Time without a change after which all readers of a lock are answered. */
  lockQuietMs: 100,
  /** Maximum delay for a reader of a lock that keeps changing. */
  lockWakeMaxMs: 1000,
  /** Maximum wait of a blocking query whose index is ahead of the store, or soon after a restore ahead of its data. */
  foreignIndexWaitMs: 5000,
} as const;
