/** Limits and intervals of the check runner, with their defaults. */
export interface HealthLimits {
  /** Maximum number of checks on this node. Above it: HEALTH_LIMIT. */
  readonly checksMax: number;
  /** Minimum time between two runs of a check; shorter intervals are raised to it. */
  readonly intervalMinMs: number;
  /** Concurrent network probes; the others wait in order. */
  readonly probesInFlightMax: number;
  /** Concurrent script checks; others are queued. */
  readonly scriptsInFlightMax: number;
  /** Maximum size of a result's output. */
  readonly outputMaxBytes: number;
  /** Minimum time between two reports in which only the output changed. */
  readonly outputIntervalMs: number;
  /** Minimum of `deregisterCriticalServiceAfterMs`. */
  readonly deregisterAfterMinMs: number;
  /** A check that continues after a restart runs within this time, since its last result may be outdated. */
  readonly resumeWithinMs: number;
  /** Maximum number of redirects that an HTTP probe follows. */
  readonly redirectsMax: number;
}

export const healthLimits: HealthLimits = {
  checksMax: 4096,
  intervalMinMs: 1000,
  probesInFlightMax: 256,
  scriptsInFlightMax: 16,
  outputMaxBytes: 4096,
  outputIntervalMs: 60_000,
  deregisterAfterMinMs: 60_000,
  resumeWithinMs: 5000,
  redirectsMax: 10,
};

/** Default timeout of a probe. */
export const probeTimeoutMs = 10_000;
/** Default timeout of a script. */
export const scriptTimeoutMs = 30_000;

/** Node fires a timer immediately if its delay exceeds 31 bits, so longer waits are split. */
export const timerMaxMs = 2 ** 31 - 1;
