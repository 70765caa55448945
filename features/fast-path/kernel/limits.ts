/** The pace of the fast path's passes. The size of the cache and the life of its entries stand in bpf/. */
export const fastPathLimits = {
  /** Interval at which the fast path looks for changes of the host that Linux does not announce. */
  fastPathWatchMs: 2000,
  /** Longest pause between two readings of a firewall that keeps changing. */
  fastPathRulesPauseMaxMs: 3000,
  /** Interval at which the fast path repeats a whole pass without a reason. */
  fastPathCheckMs: 60_000,
  /** Interval at which the fast path drops its records of connections that conntrack has forgotten. */
  fastPathSweepMs: 600_000,
  /** Pause after a pass of the fast path, so that containers that start together share the next one. */
  fastPathPauseMs: 100,
} as const;
