/** Limits of sets. */
export const setLimits = {
  /** Sets, without those of tenants, which have a quota. */
  setsMax: 64,
  /** One set as it is stored: its entries and files as JSON, and per entry about 60 bytes and its name again. */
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
