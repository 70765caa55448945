/** Intervals and timeouts of an agent's host checks. */
export const hostWatchLimits = {
  /** Delay of the first check, which must not compete with the start. */
  hostFirstPollMs: 1000,
  /** Interval at which an agent checks its host for problems. */
  hostPollMs: 10 * 60_000,
  /** Interval at which an agent looks whether another program has changed nftables, which starts new checks. */
  firewallPollMs: 2000,
  /** Checks that such changes start without delay. */
  firewallChecksBurst: 6,
  /** Time between further ones, on a host whose rules change all the time. */
  firewallCheckIntervalMs: 30_000,
  /** Maximum age of the checks that `heddle status` shows. While a problem is known, each status starts new ones. */
  hostPollAgeMs: 10_000,
  /** Maximum wait of `heddle status` for new checks. */
  hostPollWaitMs: 3000,
  /** Time after the fix of a problem in which lost container probes do not count, because they may be older than the fix. */
  oldProbesMs: 4000,
  /** Time without a default route after which its loss is a problem; a DHCP renewal takes less. */
  defaultRouteLostMs: 5000,
  /** Services with a public address whose outside clients the firewall check considers. */
  publicTargetsMax: 32,
} as const;
