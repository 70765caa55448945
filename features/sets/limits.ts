/** Limits of sets. */
export const setLimits = {
  /** Sets, without those of tenants, which have a quota. */
  setsMax: 64,
  /** One set as it is stored: its entries and files as JSON, and per entry about 60 bytes and its name again. */
  setBytesMax: 8 * 1024 * 1024,
  /** Each key of a set, and all its other entries together, without the `ipBlock` entries of policies. Until `heddle upgrade finish`, also the whole set. */
  setEntriesBytesMax: 512 * 1024,
  /** Request of a plan or an apply, with the files in base64. */
  setRequestBytesMax: 12 * 1024 * 1024,
  /** Members that share one transaction, as JSON. */
  setBatchBytesMax: 128 * 1024,
  /** Plans and applies in progress on one server. */
  setRequestsMax: 16,
  /** Time that an apply waits for another one. */
  setLockWaitMs: 60_000,
  /** Interval at which servers compare the members of sets that may have changed. */
  setCheckMs: 2000,
  /** Pause after a member could not be restored. */
  setRetryMs: 10_000,
} as const;
