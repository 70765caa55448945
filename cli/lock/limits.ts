/** Limits of `heddle lock`; docs/reference/limits.md lists those that users meet. */
export const lockLimits = {
  /** TTL of the session. The lock counts as lost after this time without a renewal. */
  sessionTtlMs: 15_000,
  /** Delay before a failed request is repeated. */
  retryMs: 1000,
  /** Time from SIGTERM to SIGKILL for a command whose lock was lost. */
  killAfterMs: 5000,
  /** Maximum of `-n`; the list of all holders has to fit into one value. */
  holdersMax: 10_000,
} as const;
