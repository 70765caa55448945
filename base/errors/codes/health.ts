/** Health checks. */
export const healthCodes = {
  /**
   * This node runs no check with that ID, so its status cannot be set.
   * Fix: Send the request to the agent where the check is registered.
   */
  HEALTH_CHECK_NOT_FOUND: { http: 404 },
  /**
   * The check determines its own status. Only TTL checks and checks without a probe accept a status from a client.
   * Fix: Register a TTL check instead.
   */
  HEALTH_CHECK_NOT_MANUAL: { http: 400 },
  /**
   * The definition of a check is not valid: it has no target, a port or a time out of range, a warning
   * threshold above the critical one, or a value that cannot be sent, such as a header with a line end. The previous check with this ID continues.
   * Fix: Correct the definition and register it again.
   */
  HEALTH_INVALID_CHECK: { http: 400 },
  /**
   * The node runs the maximum number of checks (`limits.checks`).
   * Fix: Remove some checks, move services to another node, or raise the limit.
   */
  HEALTH_LIMIT: { http: 429 },
  /**
   * The target of a check closed the connection without a response, or sent an invalid or too long one. The output
   * of the check shows it.
   * Fix: Check the target.
   */
  HEALTH_PROBE_FAILED: {},
  /**
   * The node does not allow script checks. They are off by default, because anyone who can register a script can
   * run programs as the agent.
   * Fix: Use another type of check, or define the check in a file and start the agent with `--enable-local-scripts`. With
   * `--enable-scripts`, the agent also runs the programs of API clients and of container labels.
   */
  HEALTH_SCRIPTS_DISABLED: { http: 400 },
} as const;
