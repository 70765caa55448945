/** Limits of the client of the Kubernetes API. Times are in milliseconds. */
export interface KubernetesLimits {
  /** Maximum duration of a request, or of one page of a list. */
  readonly apiRequestMs: number;
  /** Maximum size of a response, or of one event of a watch. */
  readonly apiResponseBytesMax: number;
  /** Concurrent requests to one cluster, besides its watches; further ones wait. */
  readonly apiRequestsMax: number;
  /** Objects per page of a list. */
  readonly listPageSize: number;
  /** Objects of one watch. */
  readonly watchedObjectsMax: number;
  /** Minimum duration of one request of a watch. Each lasts up to half as long again, to spread the nodes. */
  readonly watchRequestMs: number;
  /** Time after the planned end of that request at which the status reports a watch as silent. */
  readonly watchOverdueMs: number;
  /** Time after the planned end of that request at which a silent watch is replaced. */
  readonly watchGraceMs: number;
  /** Interval at which a watch lists all its objects again, even if nothing has failed. */
  readonly relistEveryMs: number;
  /** Maximum time for which a `Retry-After` of the API server delays the requests for one path. */
  readonly retryAfterMaxMs: number;
  /** Maximum delay before a failed watch is retried. */
  readonly watchRetryMaxMs: number;
  /** Time for which a watch may be interrupted before the status reports it. */
  readonly watchStaleAfterMs: number;
}

export const kubernetesLimits: KubernetesLimits = {
  apiRequestMs: 30_000,
  apiResponseBytesMax: 64 * 1024 * 1024,
  apiRequestsMax: 16,
  listPageSize: 250,
  watchedObjectsMax: 100_000,
  watchRequestMs: 10_000,
  watchOverdueMs: 5000,
  watchGraceMs: 10_000,
  relistEveryMs: 3600_000,
  retryAfterMaxMs: 30_000,
  watchRetryMaxMs: 5000,
  watchStaleAfterMs: 15_000,
};
