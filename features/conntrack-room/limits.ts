/** The thresholds and intervals by which an agent keeps room in the conntrack table. Percentages are of `nf_conntrack_max`. */
export const conntrackLimits = {
  /** Percentage of the conntrack table from which a node refuses the new connections of the network with the most entries. */
  conntrackRefusePercent: 85,
  /** Percentage of the conntrack table below which all refusals end. A table that fills very fast is protected from here on. */
  conntrackReleasePercent: 75,
  /** Percentage of the conntrack table that a network must have gained before it is refused. */
  conntrackGainMinPercent: 1,
  /** Entries of the conntrack table that an agent reads to find the networks that hold them. */
  conntrackSampleMax: 4096,
  /** Minimum duration of a refusal for the conntrack table, and the interval of samples during it. */
  conntrackHoldMs: 3000,
  /** Time after which the kernel ends a refusal for the conntrack table that no agent renews. */
  conntrackRefusalMs: 60_000,
} as const;
