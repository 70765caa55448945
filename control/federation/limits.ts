/** Limits of links between datacenters, each with its default. docs/reference/limits.md explains them. */
export const linkLimits = {
  linksMax: 64,
  linkServersMax: 8,
  exportsMax: 1000,
  linkSessionsMax: 1024,
  linkCopyBytesMax: 64 * 2 ** 20,
  linkHeartbeatMs: 500,
  linkStaleAfterMs: 2000,
  linkKeepMs: 60_000,
  linkSilenceMs: 5000,
  linkConnectMs: 2000,
  linkRetryMs: 500,
  linkRenewRetryMs: 10_000,
  linkRangesMs: 5000,
  leftOutShownMax: 10,
  failoverPoliciesMax: 4096,
  failoverRememberMs: 7 * 24 * 3600_000,
};

export type LinkLimits = Readonly<typeof linkLimits>;
