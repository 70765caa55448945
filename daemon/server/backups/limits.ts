/** Limits of the restore into a running fabric, and of the records of backups. */
export const backupLimits = {
  /** Keys that a restore writes in one transaction. With their history, they fit the operations of every store. */
  restoreKeysPerTxnMax: 25,
  /** Size of these keys and values. */
  restoreTxnBytesMax: 120 * 1024,
  /** Entries per action that the result of a restore lists. It counts all. */
  restoreListedMax: 1000,
  /** Intervals of `snapshot save --every` without a report, after which the status reports a problem. */
  backupIntervalsMax: 2,
  /** Delay before a server tries again to store the outcome of a backup. */
  backupRecordRetryMs: 5000,
  /** Servers whose last backup is recorded. Beyond that, the oldest record is dropped. */
  backupServersMax: 16,
} as const;
