/** Limits of the work that one policy causes in the packet filter of a node. */
export const filterLimits = {
  /** Addresses and ports that a node loads in one step, where a rule counts as eight; other containers start between the steps. */
  filterSliceElements: 4096,
  /** Delay before a policy that the kernel has refused is tried again. */
  refusedPolicyRetryMs: 10_000,
} as const;

/** nft needs about as long for one rule as for so many elements. */
export const ruleWeight = 8;
