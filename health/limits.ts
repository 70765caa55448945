/** Limits and intervals of the check runner, with their defaults. */
export const healthLimits = {
  /** Maximum number of checks on this node. Above it: HEALTH_LIMIT. */
  checksMax: 4096,
  /** Minimum time between two runs of a check; shorter intervals are raised to it. */
  intervalMinMs: 1000,
  /** Concurrent network probes; the others wait in order. */
  probesInFlightMax: 256,
  /** A probe that takes longer no longer counts as concurrent, so that hanging checks stop no others. */
  probeCountsMs: 100,
  /** Concurrent script checks; others are queued. */
  scriptsInFlightMax: 16,
  /** A script that takes longer no longer counts as concurrent. */
  scriptCountsMs: 2000,
  /** Maximum size of a result's output. */
  outputMaxBytes: 4096,
  /** Maximum amount that a probe reads from one connection. Above it the check is critical. */
  answerBytesMax: 2 ** 20,
  /** Maximum amount that the program of a check may write in one run. Above it the check is critical. */
  programOutputBytesMax: 16 * 2 ** 20,
  /** Minimum time between two reports in which only the output changed. */
  outputIntervalMs: 60_000,
  /** Minimum of `deregisterCriticalServiceAfterMs`. */
  deregisterAfterMinMs: 60_000,
  /** A check that continues after a restart runs within this time, since its last result may be outdated. */
  resumeWithinMs: 5000,
  /** Maximum number of redirects that an HTTP probe follows. */
  redirectsMax: 10,
};

export type HealthLimits = Readonly<typeof healthLimits>;

/** Default timeout of a probe. */
export const probeTimeoutMs = 10_000;
/** Default timeout of a script. */
export const scriptTimeoutMs = 30_000;

/** Node fires a timer immediately if its delay exceeds 31 bits, so longer waits are split. */
export const timerMaxMs = 2 ** 31 - 1;
