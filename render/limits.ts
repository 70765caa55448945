/** Limits of `heddle render`; docs/reference/limits.md lists those that users meet. */
export const renderLimits = {
  /** First delay before a stream is opened again; doubles each time. */
  reconnectMinMs: 200,
  /** Maximum of that time. */
  reconnectMaxMs: 10_000,
  /** Services that are followed by a stream each; for more of them, one stream follows all services. */
  serviceStreamsMax: 16,
  /** Interval at which the list of datacenters is read. */
  datacentersMs: 2000,
  /** Services of other datacenters that a module reads; each needs a connection. */
  linkedServicesMax: 128,
  /** Time for which a link must be unreachable before modules see that; a restarted server connects sooner. */
  linkGraceMs: 5000,
  /** Interval at which a link that is down is read again. */
  linkRetryMs: 1000,
  /** Host names of instances that are resolved; instances with further names are left out. */
  hostNamesMax: 1024,
  /** Time for which a rendering waits for the first look-up of a host name. */
  hostWaitMs: 10_000,
  /** Interval at which a host name is resolved again. */
  hostRefreshMs: 30_000,
  /** Warnings of one rendering that are logged. */
  renderWarningsMax: 100,
  /** Time for a module to load and to return. */
  moduleTimeoutMs: 10_000,
  /** Interval at which the files of a module are checked for changes. */
  moduleWatchMs: 500,
  /** First delay before a failed check or reload is repeated; doubles each time. */
  retryMinMs: 1000,
  /** Maximum of that time. */
  retryMaxMs: 60_000,
  /** Output of a check or reload command that appears in an error. */
  outputCharsMax: 2000,
  /** Time for a check or reload command; it is then killed. */
  commandTimeoutMs: 60_000,
  /** All texts of one rendering. */
  renderedBytesMax: 64 * 1024 * 1024,
} as const;
