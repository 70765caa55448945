/**
 * The thresholds by which an agent keeps room in the conntrack table. Percentages are of `nf_conntrack_max`, and count only
 * assured entries.
 */
export const conntrackLimits = {
  /** Percentage of the conntrack table in assured entries from which a node refuses the connections that hold the most. */
  conntrackRefusePercent: 85,
  /** Percentage of the conntrack table below which all refusals end. A table that fills very fast is protected from here on. */
  conntrackReleasePercent: 75,
  /** Percentage of the conntrack table that an owner must have gained before it is refused for its growth. */
  conntrackGainMinPercent: 2,
  /** Entries of the conntrack table that an agent reads to find the networks that hold them. */
  conntrackSampleMax: 4096,
  /** Time after which the kernel ends a refusal for the conntrack table that no agent renews. */
  conntrackRefusalMs: 60_000,
} as const;
