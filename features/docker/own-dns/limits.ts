/** The limits of the diversion of queries to the own name servers of containers. */

export const ownDnsLimits = {
  /** Time for which the queries of a container with its own `dns` still go to an agent that has died or stalls. */
  diversionMs: 6000,
  /** Maximum time for which the queries of a starting container are diverted before its inspection. */
  startingMs: 15_000,
  /** Maximum wait of such a query for the inspection. */
  inspectionWaitMs: 3000,
  /** Maximum wait of a query for the catalog; afterwards it goes to the container's own server. */
  lookupMs: 1000,
  /** Diverted queries in progress per container address; further ones are dropped. */
  divertedQueriesMax: 256,
  /** Number of a container's own servers whose queries are diverted, as many as Docker asks. */
  ownServersMax: 3,
} as const;
