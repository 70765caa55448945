/** Codes of network policies. */
export const policyCodes = {
  POLICY_INVALID: "A network policy has a field or a value that is not one of its form.",
  POLICY_NOT_FOUND: "No network policy has this name in this network.",
  POLICY_LIMIT: "There are as many network policies as the fabric accepts.",
} as const;
