/** Limits of the client of the Kubernetes API. Times are in milliseconds. */
export const kubernetesLimits = {
  /** Maximum duration of a request, or of one page of a list. */
  apiRequestMs: 30_000,
  /** Maximum size of a response, or of one event of a watch. */
  apiResponseBytesMax: 64 * 1024 * 1024,
  /** Concurrent requests to one cluster, besides its watches; further ones wait. */
  apiRequestsMax: 16,
  /** Objects per page of a list. */
  listPageSize: 250,
  /** Objects of one watch. */
  watchedObjectsMax: 100_000,
  /** Minimum duration of one request of a watch. Each lasts up to half as long again, to spread the nodes. */
  watchRequestMs: 10_000,
  /** Time after the planned end of that request at which the status reports a watch as silent. */
  watchOverdueMs: 5000,
  /** Time after the planned end of that request at which a silent watch is replaced. */
  watchGraceMs: 10_000,
  /** Interval at which a watch lists all its objects again, even if nothing has failed. */
  relistEveryMs: 3600_000,
  /** Maximum time for which a `Retry-After` of the API server delays the requests for one path. */
  retryAfterMaxMs: 30_000,
  /** Maximum delay before a failed watch is retried. */
  watchRetryMaxMs: 5000,
  /** Time for which a watch may be interrupted before the status reports it. */
  watchStaleAfterMs: 15_000,
};

export type KubernetesLimits = Readonly<typeof kubernetesLimits>;
