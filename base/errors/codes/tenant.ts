/** Tenants, which `heddle tenant` manages. */
export const tenantCodes = [
  /**
   * A service has the prefix of a tenant without addresses in its pools, or the reverse; or one of its checks or settings leads out of the tenant.
   * Fix: Use the name or the addresses that the message gives.
   */
  "TENANT_BOUNDARY",
  /**
   * A tenant of this name exists.
   * Fix: Choose another name, or change the tenant with `heddle tenant update`.
   */
  "TENANT_EXISTS",
  /**
   * Containers or machines of the tenant still run, or a node cannot confirm that none does. Nothing was removed.
   * Fix: Stop what the message names, and repeat the command.
   */
  "TENANT_IN_USE",
  /**
   * The name of a tenant, or a setting of its network, is not valid, or the fabric does not enforce ACLs.
   * Fix: Correct what the message names.
   */
  "TENANT_INVALID",
  /**
   * Keys, services or other entries already have the prefix of the new tenant. Nothing was changed.
   * Fix: Choose another name, or hand them to the tenant with `--adopt`.
   */
  "TENANT_NAMES_TAKEN",
  /**
   * The fabric has no tenant of this name.
   * Fix: List the tenants with `heddle tenant ls`.
   */
  "TENANT_NOT_FOUND",
  /**
   * The request would exceed a quota of the tenant. Nothing was changed.
   * Fix: Remove unused entries, or let the operator raise the quota with `heddle tenant update`.
   */
  "TENANT_QUOTA",
  /**
   * No valid token of the tenant has this ID.
   * Fix: List the tokens with `heddle tenant token ls`.
   */
  "TENANT_TOKEN_NOT_FOUND",
  /**
   * The request's token may not create a token, or may not revoke this one.
   * Fix: Use the token that the message names, or ask the operator.
   */
  "TENANT_TOKEN_REFUSED",
] as const;
