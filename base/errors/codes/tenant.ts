/** Tenants, which `heddle tenant` manages. */
export const tenantCodes = {
  /**
   * A service has the prefix of a tenant without addresses in its pools, or the reverse; or one of its checks or settings leads out of the tenant.
   * Fix: Use the name or the addresses that the message gives.
   */
  TENANT_BOUNDARY: { http: 400 },
  /**
   * Containers or machines of the tenant still run, or a node cannot confirm that none does. Nothing was removed.
   * Fix: Stop what the message names, and repeat the command.
   */
  TENANT_IN_USE: { http: 409 },
  /**
   * The fabric has no tenant of this name.
   * Fix: List the tenants with `heddle tenant ls`.
   */
  TENANT_NOT_FOUND: { http: 404, exit: 4 },
  /**
   * The request would exceed a quota of the tenant. Nothing was changed.
   * Fix: Remove unused entries, or let the operator raise the quota with `heddle tenant update`.
   */
  TENANT_QUOTA: { http: 429 },
} as const;
