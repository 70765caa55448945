/** Limits of the time that a change of network policies takes on a node. */
export const policyChangeLimits = {
  /** Time that changed policies or labels wait for the containers that their rules select on other nodes; the previous rules apply meanwhile. */
  policyChangeWaitMs: 15_000,
  /** Time that a new container waits for a changed policy that selects it; afterwards it starts under the previous rules. */
  newContainerWaitMs: 4000,
  /** Time for which nodes keep the members of a selector after its last policy has gone. */
  formerSelectorMs: 30_000,
  /** Time for which a relabelled container matches both its former and its new selectors on other nodes. */
  relabelOverlapMs: 500,
} as const;
