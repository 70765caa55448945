/** For how long, and how many, names of services stay with a tenant. Servers and agents both hold names. */
export const heldNameLimits = {
  /** Running time after a tenant's last instance for which its name does not lead to the operator's service. */
  nameHoldMs: 86_400_000,
  /** Names without an instance that one tenant holds; the oldest ones are released early. */
  unusedNamesMax: 2000,
} as const;
