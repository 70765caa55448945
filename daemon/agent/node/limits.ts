/** Limits and intervals that apply when a node's host changes; docs/reference/limits.md lists those that users meet. */

export const hostChangeLimits = {
  /** Interval at which a node checks which pool addresses the host itself talks to. */
  rangePollMs: 30_000,
  /** Maximum number of addresses within pools that are stored as the host's own peers or as containers. */
  rangePeersMax: 64,
  /** How long these are stored. */
  rangePeerMs: 30 * 24 * 3600_000,
} as const;
