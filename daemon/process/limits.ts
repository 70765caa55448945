/** Limits and intervals for detecting that a process has run out of a resource; docs/reference/limits.md has a row for each. */

export const resourceLimits = {
  /** Interval between checks for free file descriptors, and between trial writes to a store that has failed. */
  resourceCheckMs: 1000,
  trialWriteBytes: 128 * 1024,
  /** Free file descriptors that a CNI call or a run of `nft` needs. */
  descriptorsFreeMin: 8,
  /** Time that the status still shows a lack of descriptors after its end. */
  shortageShownMs: 60_000,
} as const;
