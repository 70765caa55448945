/** The limits of the diversion of queries that containers send to Docker's resolver. */

export const ownDnsLimits = {
  /** Time for which a container's queries still go to an agent that has died or stalls. */
  diversionMs: 6000,
  /** Maximum wait for the namespace of a starting container, and then for its inspection. */
  startingMs: 30_000,
  /** Interval at which the agent looks for that namespace. */
  namespacePollMs: 5,
  /** Maximum wait of a query for the inspection, except in a Swarm's network; afterwards Docker answers. */
  inspectionWaitMs: 3000,
  /** Maximum wait of a query for the catalog; afterwards Docker answers. */
  lookupMs: 1000,
  /** The same in a Swarm's network, where Docker would answer with the addresses of tasks. */
  swarmLookupMs: 3500,
  /** Maximum wait of a stopping agent for the queries in progress. */
  drainMs: 500,
  /** Interval at which the agent looks for names that two projects share, and retries a failed diversion. */
  reviewMs: 10_000,
  /** Running containers whose tables change at the same time. A starting container does not wait for them. */
  tableChangesMax: 4,
  /** Time for which the agent collects such changes before it looks for shared names. */
  afterChangeMs: 200,
  /** Names of two projects per container that Docker never answers. */
  contestedNamesMax: 128,
  /** Diverted queries in progress per container; further ones are dropped. */
  divertedQueriesMax: 256,
} as const;
