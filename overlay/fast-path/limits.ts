/** The pace of the fast path's passes. The size of the cache and the life of its entries stand in bpf/flow-cache.c. */
export const fastPathLimits = {
  /** Interval at which the fast path checks its settings and programs without a notification. */
  fastPathCheckMs: 60_000,
  /** Pause after a pass of the fast path, so that containers that start together share the next one. */
  fastPathPauseMs: 100,
} as const;
