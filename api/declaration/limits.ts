/** Limits of sets. An idle server imports this file, and no other of this folder. */
export const setLimits = {
  /** Sets. */
  setsMax: 64,
  /** Members of one set as JSON, with the contents of the files that it names. */
  setBytesMax: 512 * 1024,
  /** Plans and applies in progress on one server. */
  setRequestsMax: 16,
  /** Time that an apply waits for another one. */
  setLockWaitMs: 60_000,
  /** Interval at which servers compare the sets with the fabric, if the store has changed. */
  setCheckMs: 2000,
  /** Pause after a member could not be restored. */
  setRetryMs: 10_000,
} as const;
